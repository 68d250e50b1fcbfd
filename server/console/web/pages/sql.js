// The page that runs statements.

import { call } from "../api.js";
import { Table, alertBox, attempt, button, card, code, el } from "../dom.js";
import { count, duration } from "../format.js";
import { explain } from "../plan.js";

/** In memory only, since it may hold a password. */
let draft = "";

/** Opens this page with a statement, without running it. @param {string} statement */
export function edit(statement) {
    draft = statement;
    location.hash = "sql";
}

/** @param {import("../api.js").Row} result */
function resultCard({ tag, columns, rows, truncated }) {
    const show = (/** @type {string | null} */ value) => (value === null ? el("em", "dim", "null") : code(value));
    const table = new Table(columns.map((title, at) => ({ title, key: `${at}`, show })), "No rows.");
    return card(tag, truncated && el("p", "message warning", `Only the first ${count(rows.length, "row")} fit here.`), columns.length > 0 && table.show(rows).element);
}

/** @param {AbortSignal} signal */
async function execute(signal) {
    const began = performance.now();
    const { results, notices, error, rolled_back: rolledBack } = await call("sql", { sql: draft }, signal);
    return [
        error && el("pre", { className: "message critical", role: "alert" }, error.text),
        rolledBack && el("p", "message warning", "The transaction was not committed, and has been rolled back."),
        ...notices.map((notice) => el("pre", "message", notice.text)),
        ...results.map(resultCard),
        el("p", "dim", `Took ${duration(performance.now() - began)}.`),
    ].filter(Boolean);
}

/** @type {import("../main.js").Page} */
export function sql(root, left) {
    const editor = el("textarea", { value: draft, rows: 8, spellcheck: false, ariaLabel: "Statements", placeholder: "SELECT * FROM sharddb.nodes" });
    const [error, output] = [alertBox(), el("div", "stack")];
    let running = new AbortController();
    const cancel = button("Cancel", () => running.abort(), { hidden: true });
    /** @param {(signal: AbortSignal) => Promise<Node[]>} action */
    const run = async (action) => {
        if (!cancel.hidden) return;
        running = new AbortController();
        cancel.hidden = false;
        error.textContent = "";
        output.replaceChildren();
        await attempt(error, async () => output.append(...await action(running.signal)));
        cancel.hidden = true;
    };
    const plan = (/** @type {boolean} */ analyze) => run((signal) => explain({ sql: draft, analyze }, signal));
    editor.oninput = () => (draft = editor.value);
    editor.onkeydown = (event) => {
        if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) run(execute);
    };
    left.onabort = () => running.abort();
    const actions = el("div", "row",
        button("Run", () => run(execute), { className: "primary" }),
        button("Explain", () => plan(false)),
        button("Run and measure", () => plan(true)),
        cancel,
        el("span", "dim", "Ctrl+Enter runs. Each run is a new session, which ends if you leave this page."),
    );
    root.append(el("div", "card", editor, actions), error, output);
    editor.focus();
}
