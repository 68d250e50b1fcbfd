// The pages that are plain lists: jobs, tables, settings and advice.

import { rows } from "../api.js";
import { Table, badge, button, el, figure, update } from "../dom.js";
import { bytes, number, time } from "../format.js";
import { edit } from "./sql.js";

/** @typedef {import("../api.js").Row} Row */
/** @typedef {import("../main.js").Page} Page */

/** Backups, restores and subscriptions have ids from here on. */
const FIRST_STORED_JOB = 1_000_000_000;

/** @param {string} state @param {Row} job */
function progress(state, job) {
    const known = job.total_bytes ? { value: job.bytes, max: job.total_bytes } : {};
    return el("span", {}, badge(state), " ", state === "running" && el("progress", { ariaLabel: "Progress", ...known }), job.bytes > 0 && ` ${bytes(job.bytes)}`);
}

/** @param {string} what @param {Row} job */
function subject(what, job) {
    return job.job_id >= FIRST_STORED_JOB ? `${what} ${job.job_id}` : `${what}: ${job.shard_id ? `shard ${job.shard_id}` : "meta group"}`;
}

/** @param {string} empty */
export function jobTable(empty) {
    return new Table([
        { title: "Time", key: "since", show: time },
        { title: "Job", key: "what", show: subject },
        { title: "Nodes", key: "from_nodes", show: (from, job) => [from.join(", "), job.to_nodes.join(", ")].filter(Boolean).join(" → ") },
        { title: "State", key: "state", show: progress },
        { title: "Reason", key: "reason", style: "wide", show: (reason, job) => el("div", {}, reason, el("p", "message critical", job.error)) },
    ], empty);
}

/** @type {Page} */
export function jobs(root) {
    const [stored, placement] = [jobTable("No backup has been made yet."), jobTable("No shard has been split, merged or moved lately.")];
    root.append(stored.card("Backups, restores and subscriptions"), placement.card("Splits, merges and moves"));
    return async () => {
        const all = await rows("jobs");
        stored.show(all.filter((job) => job.job_id >= FIRST_STORED_JOB));
        placement.show(all.filter((job) => job.job_id < FIRST_STORED_JOB));
    };
}

/** @type {Page} */
export function tables(root) {
    const table = new Table([
        { title: "Table", key: "name", style: "wide", show: (name, row) => el("span", {}, el("span", "dim", `${row.schema}.`), name) },
        { title: "Sharded by", key: "shard_by", show: (method, row) => (row.shard_key ? `${method} (${row.shard_key})` : method) },
        figure("Shards", "shards", number),
        figure("Rows", "rows", number),
        figure("Size", "bytes", bytes),
        figure("Indexes", "index_bytes", bytes),
        figure("Full scans", "full_scans", number),
        figure("Index scans", "index_scans", number),
    ], "This database has no table that you may read.");
    root.append(table.card("The largest tables of this database"));
    return async () => table.show(await rows("tables"));
}

/** @type {Page} */
export function settings(root) {
    const shown = (/** @type {string} */ value, /** @type {Row} */ { unit }) => (unit ? `${value} ${unit.replace(/^\d+/, "× $& ")}` : value);
    const titles = { Cluster: "The cluster's, changed with ALTER SYSTEM", Node: "This node's", Session: "Those of your new sessions" };
    const groups = Object.entries(titles).map(([category, title]) => {
        const table = new Table([
            { title: "Name", key: "name" },
            { title: "Value", key: "value", style: "wide", show: (value, row) => el(value === row.default ? "span" : "strong", {}, shown(value, row)) },
            { title: "Meaning", key: "description", style: "wide" },
        ]);
        root.append(table.card(title));
        return { category, table };
    });
    return async () => {
        const all = await rows("settings");
        groups.forEach(({ category, table }) => table.show(all.filter((row) => row.category === category)));
    };
}

/** @param {Row} item */
function adviceCard({ severity, finding, remedy, language, statement }) {
    return el("article", "card",
        el("div", "row", badge(severity), el("h2", {}, finding)),
        el("p", "dim", remedy),
        statement && el("pre", {}, statement),
        statement && language === "sql" && el("div", {}, button("Open on the SQL page", () => edit(statement), { name: statement })),
    );
}

/** @type {Page} */
export function advice(root) {
    const list = el("div", "stack", el("p", "dim", "Loading…"));
    root.append(list);
    return async () => {
        const cards = (await rows("advice")).map(adviceCard);
        update(list, cards.length ? cards : [el("p", "card", "Nothing needs attention.")]);
    };
}
