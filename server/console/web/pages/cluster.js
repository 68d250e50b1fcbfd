// Nodes by locality, load over the key space, and what happens to shards.

import { rows } from "../api.js";
import { heatMap, periodPicker, timeline } from "../charts.js";
import { Table, badge, card, el, figure, tone, update } from "../dom.js";
import { bytes, count, duration, number } from "../format.js";
import { jobTable } from "./lists.js";

/** @typedef {import("../api.js").Row} Row */

/** Rows of the heat map. With more shards, neighbours share one. */
const BANDS_MAX = 48;
const LABEL_LENGTH_MAX = 28;
/** Replicas drawn in a node's box. */
const REPLICAS_MAX = 120;
/** The page of jobs has earlier ones. */
const EVENTS_MAX = 10;

/** @param {Row} node @param {Row[]} shards */
function nodeBox(node, shards) {
    const state = !node.live ? "down" : node.state === "active" ? "live" : node.state;
    const own = shards.filter(({ replicas }) => replicas.includes(node.node_id)).slice(0, REPLICAS_MAX);
    const square = (/** @type {Row} */ shard) => el("i", { className: shard.leader === node.node_id ? "leads" : "", title: label(shard) });
    return el("article", `card node ${tone(state)}`,
        el("div", "row", el("strong", {}, `Node ${node.node_id}`), badge(state), node.meta === "leader" && badge("meta leader")),
        el("span", "dim", node.live ? node.sql_address : `Silent for ${duration(node.silent_ms)}`),
        el("div", "row replicas", ...own.map(square)),
        el("span", {}, node.gateway ? "Gateway: stores no shards" : `${count(node.replicas, "replica")}, leads ${node.leaders}`),
        el("span", "dim", `${bytes(node.bytes)} stored`, node.disk_free != null && `, ${bytes(node.disk_free)} free`),
    );
}

/** Boxes within boxes, one for each tier of the localities. @param {Row[]} nodes @param {Row[]} shards @returns {HTMLElement} */
function places(nodes, shards, depth = 0) {
    const tier = (/** @type {Row} */ node) => node.locality.split(",")[depth] ?? "";
    return el("div", "grid places", ...[...new Set(nodes.map(tier))].flatMap((name) => {
        const inside = nodes.filter((node) => tier(node) === name);
        if (!name) return inside.map((node) => nodeBox(node, shards));
        return el("section", "place", el("h3", {}, name.replace("=", " ")), places(inside, shards, depth + 1));
    }));
}

/** @param {Row} shard */
function label({ start_bound: start, shard_id: id }) {
    if (!start) return `shard ${id}`;
    return `${start.length > LABEL_LENGTH_MAX ? `${start.slice(0, LABEL_LENGTH_MAX)}…` : start} · shard ${id}`;
}

/** @param {HTMLElement} element @param {Row[]} shards @param {Row[]} history */
function drawLoad(element, shards, history) {
    const [{ times, samples }, width] = [timeline(history), Math.ceil(shards.length / BANDS_MAX)];
    const bands = new Map(shards.map((shard, at) => [shard.shard_id, Math.floor(at / width)]));
    const labels = shards.filter((_, at) => at % width === 0).map(label);
    /** @type {(number | null)[][]} */
    const rates = labels.map(() => samples.map((sample) => (sample ? 0 : null)));
    samples.forEach((sample, column) => {
        for (const [at, id] of sample?.shard_ids.entries() ?? []) {
            const band = rates[bands.get(id) ?? -1];
            if (band) band[column] = Number(band[column]) + sample?.shard_requests[at] / sample?.seconds;
        }
    });
    heatMap(element, times, labels, rates);
}

/** @type {import("../main.js").Page} */
export function cluster(root, left) {
    /** @type {Row[][]} */
    let [nodes, shards, history, jobs, events] = [[], [], [], [], []];
    const [map, chart] = [el("div"), el("div", { className: "chart tall", role: "img", ariaLabel: "Requests by shard and time" })];
    const draw = () => drawLoad(chart, shards, history);
    const changes = jobTable("No shard has been split, merged or moved yet.");
    const list = new Table([
        { title: "Shard", key: "shard_id" },
        { title: "Begins at", key: "start_bound", style: "wide", show: (bound) => bound ?? el("span", "dim", "outside this database's tables") },
        { title: "State", key: "state", show: badge },
        { title: "Leader", key: "leader" },
        { title: "Replicas", key: "replicas", show: (ids) => ids.join(", ") },
        { title: "Non-voting", key: "learners", show: (ids) => ids.join(", ") },
        figure("Size", "bytes", bytes),
        figure("Reads/s", "reads_per_second", number),
        figure("Writes/s", "writes_per_second", number),
    ]);
    root.append(
        card("Nodes", map, el("p", "dim", "A square is a replica, and a filled one leads its shard.")),
        el("section", "card", el("div", "row spread", el("h2", {}, "Load over the key space"), periodPicker(draw)), chart),
        card("Latest splits, merges and moves", changes.element),
        list.card("Shards in key order"),
    );
    addEventListener("themechange", draw, { signal: left });
    return async () => {
        // Nodes first: the meta group knows them even while the shard with the jobs cannot be reached.
        [nodes, shards, history] = await Promise.all(["nodes", "shards", "history"].map(rows));
        update(map, [places(nodes, shards)]);
        list.show(shards);
        draw();
        [jobs, events] = await Promise.all(["jobs", "events"].map(rows));
        const ended = events.slice(0, EVENTS_MAX).map((event) => ({ ...event, since: event.time, state: event.outcome }));
        changes.show([...jobs.filter((job) => job.state === "running" && job.shard_id), ...ended]);
    };
}
