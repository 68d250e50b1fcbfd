// Statements by their total time, and the plan of each.

import { rows } from "../api.js";
import { Table, alertBox, attempt, button, code, el, figure } from "../dom.js";
import { duration, number } from "../format.js";
import { explain } from "../plan.js";

/** A quoted name, which is passed over, or a parameter. */
const PARAMETER = /"[^"]*"|(?<![\w$])\$\d+/g;
const HAS_PLAN = /^[\s(]*(select|insert|update|delete|merge|with|values|table)\b/i;

/** Nothing runs until the user asks: even planning another role's statement may call that role's functions. @param {import("../api.js").Row} statement */
function planDialog({ query, database }) {
    const names = [...new Set(`${query}`.match(PARAMETER))].filter((name) => name.startsWith("$"));
    const inputs = new Map(names.map((name) => [name, el("input", { required: true, size: 12, placeholder: "42 or 'text'" })]));
    const [error, result] = [alertBox(), el("div", "stack")];
    let running = new AbortController();
    const analyze = el("button", {}, "Run and measure");
    const form = el("form", "stack",
        el("div", "row spread", el("h2", {}, "Plan"), button("Close", () => dialog.close())),
        el("pre", {}, query),
        names.length > 0 && el("p", "dim", "Values are not recorded. Give a typical one for each parameter:"),
        el("div", "row", ...[...inputs].map(([name, input]) => el("label", {}, `${name} `, input)), el("button", "primary", "Explain"), analyze),
        el("p", "dim", "Both use your privileges, in a read-only transaction."),
        error,
        result,
    );
    form.onsubmit = (event) => {
        event.preventDefault();
        running.abort();
        running = new AbortController();
        const sql = `${query}`.replace(PARAMETER, (name) => (inputs.has(name) ? ` ${inputs.get(name)?.value} ` : name));
        attempt(error, async () => result.replaceChildren(...await explain({ sql, database, analyze: event.submitter === analyze }, running.signal)));
    };
    const dialog = el("dialog", { ariaLabel: "Plan" }, form);
    dialog.onclose = () => {
        running.abort();
        dialog.remove();
    };
    return dialog;
}

/** @type {import("../main.js").Page} */
export function statements(root, left) {
    const table = new Table([
        { title: "Statement", key: "query", style: "wide", show: code },
        figure("Total time", "total_ms", duration),
        figure("Calls", "calls", number),
        figure("Mean", "mean_ms", duration),
        figure("Longest", "max_ms", duration),
        figure("Rows", "rows", number),
        { title: "Role", key: "role" },
        { title: "", key: "", show: (_, row) => HAS_PLAN.test(row.query) && button("Plan", () => root.appendChild(planDialog(row)).showModal(), { name: row.query }) },
    ], "No statement that you may see has run yet.");
    left.onabort = () => root.querySelector("dialog")?.close();
    root.append(table.card("By total time on all nodes"));
    // While a plan is open the rows stay, so that the focus can return to its button.
    return async () => root.querySelector("dialog") || table.show(await rows("statements"));
}
