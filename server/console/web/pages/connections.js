// Sessions of all nodes, and who blocks whom.

import { call, rows } from "../api.js";
import { Table, alertBox, attempt, badge, button, card, code, el, figure, update } from "../dom.js";
import { duration } from "../format.js";

/** @typedef {import("../api.js").Row} Row */

/**
 * Each session that blocks others, with those below it. One that waits for several is shown once.
 * @param {Row[]} sessions @param {(session: Row) => Node} actions
 */
function waitTrees(sessions, actions) {
    const [blocked, shown] = [sessions.filter((session) => session.blocked_by.length), new Set()];
    const waitersOf = (/** @type {Row} */ holder) => blocked.filter((session) => session.blocked_by.includes(holder.pid));
    /** @param {Row} session @returns {HTMLElement[]} */
    const tree = (session) => {
        if (shown.has(session)) return [];
        shown.add(session);
        const waits = session.blocked_by.length > 0 && `waits for ${session.blocked_by.map((pid) => pid || "a prepared or ended transaction").join(", ")}`;
        const who = el("div", "row", el("strong", {}, `Session ${session.pid}`), session.role, badge(session.state), el("span", "dim", waits));
        const box = el("div", "card", el("div", "row spread", who, actions(session)), code(session.query));
        return [el("li", {}, box, el("ul", {}, ...waitersOf(session).flatMap(tree)))];
    };
    return [...sessions.filter((session) => !session.blocked_by.length && waitersOf(session).length), ...blocked].flatMap(tree);
}

/** @type {import("../main.js").Page} */
export function connections(root) {
    const [error, waits] = [alertBox(), el("ul", "tree stack")];
    /** @param {number} pid @param {boolean} terminate */
    const signal = (pid, terminate) => attempt(error, async () => {
        if (terminate && !confirm(`End session ${pid} and roll back its transaction?`)) return;
        if (!(await call("cancel", { pid, terminate })).found) throw new Error(`Session ${pid} has already ended.`);
        await load();
    });
    const actions = (/** @type {Row} */ { pid, state }) => el("span", {},
        button("Cancel", () => signal(pid, false), { name: `cancel ${pid}`, ariaLabel: `Cancel the statement of ${pid}`, disabled: state?.startsWith("idle") }),
        " ",
        button("End", () => signal(pid, true), { name: `end ${pid}`, ariaLabel: `End session ${pid}` }),
    );
    const table = new Table([
        { title: "Session", key: "pid" },
        { title: "Role and database", key: "role", show: (role, row) => el("div", {}, role, el("div", "dim", row.database)) },
        { title: "Client", key: "client", show: (client, row) => el("div", {}, client, el("div", "dim", row.application_name)) },
        { title: "State", key: "state", show: badge },
        figure("For", "state_seconds", (seconds) => duration(seconds && seconds * 1000)),
        { title: "Current or last statement", key: "query", style: "wide", show: code },
        { title: "", key: "", show: (_, row) => actions(row) },
    ], "Nobody else is connected.");
    const load = async () => {
        const sessions = (await rows("connections")).map((row) => (row.blocked_by.length ? { ...row, state: "blocked" } : row));
        const trees = waitTrees(sessions, actions);
        update(waits, trees.length ? trees : [el("li", "dim", "No session that you may see waits for a lock.")]);
        table.show(sessions);
    };
    root.append(error, card("Who blocks whom", waits), table.card("Sessions on all nodes"));
    return load;
}
