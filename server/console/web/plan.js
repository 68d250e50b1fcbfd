// A statement's plan as a tree.

import { call } from "./api.js";
import { Table, el, figure } from "./dom.js";
import { bytes, count, duration, number } from "./format.js";

/** @typedef {import("./api.js").Row} Row */

const FRAGMENT_COLUMNS = [
    { title: "Shard", key: "Shard" },
    { title: "Node", key: "Node" },
    figure("Rows scanned", "Rows Scanned", number),
    figure("Rows sent", "Rows", number),
    figure("Bytes sent", "Bytes", bytes),
    figure("Time", "Time", duration),
];
/** Properties that an operator's heading shows, or that its place in the tree does. */
const IN_HEADING = ["Node Type", "Relation Name", "Index Name", "Schema", "Alias", "Parent Relationship"];

/** @param {Row} node @returns {HTMLElement} */
function operator(node) {
    const title = [node["Node Type"], node["Index Name"] && `using ${node["Index Name"]}`, node["Relation Name"] && `on ${node["Relation Name"]}`];
    const rows = "Actual Rows" in node ? count(node["Actual Rows"], "row") : `estimate: ${count(node["Plan Rows"], "row")}`;
    const time = "Actual Total Time" in node ? ` · ${duration(node["Actual Total Time"])}` : "";
    const details = Object.entries(node).filter(([name, value]) => typeof value === "string" && !IN_HEADING.includes(name));
    const box = el("div", "card",
        el("div", "row spread", el("strong", {}, title.filter(Boolean).join(" ")), el("span", "Actual Rows" in node ? "badge busy" : "badge", rows, time)),
        ...details.map(([name, value]) => el("code", "dim", `${name}: ${value}`)),
        node["Shard Fragments"]?.length > 0 && new Table(FRAGMENT_COLUMNS).show(node["Shard Fragments"]).element,
    );
    return el("li", {}, box, node.Plans && el("ul", {}, ...node.Plans.map(operator)));
}

/** @param {{sql: string, analyze: boolean, database?: string}} request @param {AbortSignal} signal */
export async function explain(request, signal) {
    const plan = await call("plan", request, signal);
    const summary = request.analyze ? `Ran in ${duration(plan["Execution Time"])}.` : "Estimates; the statement has not run.";
    return [el("p", "dim", summary), el("ul", { className: "tree", ariaLabel: "Plan" }, operator(plan.Plan))];
}
