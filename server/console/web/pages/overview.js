// Throughput, latency, errors and storage, and what each node uses.

import { rows } from "../api.js";
import { lines, periodPicker, timeline } from "../charts.js";
import { card, el, update } from "../dom.js";
import { bytes, duration, number } from "../format.js";

/** @typedef {import("../api.js").Row} Row */

/** @type {[title: string, unit: string, series: Record<string, (row: Row) => number | null>][]} */
const CHARTS = [
    ["Throughput", "/s", { Statements: (row) => row.statements / row.seconds, Commits: (row) => row.commits / row.seconds }],
    ["Statement latency", " ms", { p50: (row) => row.p50_ms, p95: (row) => row.p95_ms, p99: (row) => row.p99_ms }],
    ["Errors", "/s", { Errors: (row) => row.errors / row.seconds }],
    ["Storage, before replication and compression", "B", { Data: (row) => row.bytes }],
];

/** Charts with a line for each node. @type {[title: string, unit: string, value: (row: Row, at: number) => number][]} */
const NODE_CHARTS = [
    ["Processor, in percent of one core", " %", (row, at) => row.node_cpu_ms[at] / row.seconds / 10],
    ["Memory", "B", (row, at) => row.node_memory_bytes[at]],
    ["Disk space left", "B", (row, at) => row.node_disk_room_bytes[at]],
    ["Compaction backlog", "B", (row, at) => row.node_backlog_bytes[at]],
];

/** @param {Row[]} history @returns {typeof CHARTS} */
function chartsOf(history) {
    const nodes = [...new Set(history.flatMap((row) => row.node_ids))].sort((one, other) => one - other);
    return CHARTS.concat(NODE_CHARTS.map(([title, unit, value]) => {
        const lineOf = (/** @type {number} */ node) => (/** @type {Row} */ row) => (row.node_ids.includes(node) ? value(row, row.node_ids.indexOf(node)) : null);
        return /** @type {(typeof CHARTS)[number]} */ ([title, unit, Object.fromEntries(nodes.map((node) => [`Node ${node}`, lineOf(node)]))]);
    }));
}

/** @param {Row[]} history */
function tiles(history) {
    const recent = history.filter((row) => row.seconds < 60).reverse();
    const now = recent.at(0);
    return Object.entries({
        "Statements/s": number(now && now.statements / now.seconds),
        "Median latency": duration(now?.p50_ms),
        "p99 latency": duration(now?.p99_ms),
        "Errors/s": number(now && now.errors / now.seconds),
        Connections: number(now?.connections),
        Data: bytes(recent.find((row) => row.bytes != null)?.bytes),
    }).map(([label, value]) => el("div", "card", el("span", "dim", label), el("strong", {}, value)));
}

/** @type {import("../main.js").Page} */
export function overview(root, left) {
    /** @type {Row[]} */
    let history = [];
    const figures = el("div", "grid tiles", ...tiles(history));
    const charts = chartsOf([]).map(([title]) => el("div", { className: "chart", role: "img", ariaLabel: title }));
    const draw = () => chartsOf(history).forEach(([, unit, series], at) => lines(charts[at], timeline(history), series, unit));
    root.append(figures, el("div", "row", periodPicker(draw)), el("div", "grid", ...chartsOf([]).map(([title], at) => card(title, charts[at]))));
    addEventListener("themechange", draw, { signal: left });
    return async () => {
        history = await rows("history");
        update(figures, tiles(history));
        draw();
    };
}
