// Login, navigation, and the loop that keeps the open page fresh.

import { call, leave, logIn, rows, session } from "./api.js";
import { release } from "./charts.js";
import { alertBox, attempt, button, el } from "./dom.js";
import { count } from "./format.js";
import { activity } from "./pages/activity.js";
import { cluster } from "./pages/cluster.js";
import { connections } from "./pages/connections.js";
import { advice, jobs, settings, tables } from "./pages/lists.js";
import { overview } from "./pages/overview.js";
import { sql } from "./pages/sql.js";
import { statements } from "./pages/statements.js";

/**
 * A page fills an element and returns what loads its data. Its signal tells when the user leaves it.
 * @typedef {(root: HTMLElement, left: AbortSignal) => (() => unknown) | void} Page
 */

/** Pages whose queries cost more are loaded less often. @type {Record<string, [title: string, page: Page, seconds: number]>} */
const PAGES = {
    overview: ["Overview", overview, 5],
    cluster: ["Nodes and shards", cluster, 5],
    statements: ["Statements", statements, 10],
    activity: ["Activity", activity, 10],
    connections: ["Connections", connections, 3],
    jobs: ["Jobs and backups", jobs, 3],
    tables: ["Tables", tables, 30],
    advice: ["Advice", advice, 30],
    settings: ["Settings", settings, 60],
    sql: ["SQL", sql, 0],
};
const HEALTH_SECONDS = 5;

const prefersDark = matchMedia("(prefers-color-scheme: dark)");

function applyTheme() {
    document.documentElement.dataset.theme = localStorage.getItem("theme") ?? (prefersDark.matches ? "dark" : "light");
    dispatchEvent(new Event("themechange"));
}

function switchTheme() {
    localStorage.setItem("theme", document.documentElement.dataset.theme === "dark" ? "light" : "dark");
    applyTheme();
}

/** A hidden tab asks for nothing. @param {number} seconds @param {() => unknown} action @param {AbortSignal} [stop] */
async function repeat(seconds, action, stop) {
    while (!stop?.aborted) {
        await action();
        await new Promise((wake) => setTimeout(wake, seconds * 1000));
        if (document.hidden) await new Promise((wake) => document.addEventListener("visibilitychange", wake, { once: true }));
    }
}

/** The tone and the sentence. @param {import("./api.js").Row} health */
function verdict({ nodes, silent_nodes: silent, shards, unavailable_shards: lost, under_replicated_shards: short }) {
    const down = silent.length === 1 ? `Node ${silent[0]} is down` : `Nodes ${silent.join(", ")} are down`;
    if (lost) return ["critical", `${silent.length ? down : "A volume is offline"}, and ${count(lost, "shard")} cannot be reached.`];
    if (silent.length) return ["warning", `${down}; all data is still available.`];
    if (short) return ["busy", `All data is available; replicas of ${count(short, "shard")} are being copied.`];
    return ["good", `The cluster is healthy, with ${count(shards, "shard")} on ${count(nodes, "node")}.`];
}

function healthLine() {
    const line = el("p", { className: "message", role: "status" }, "Checking the cluster…");
    repeat(HEALTH_SECONDS, async () => {
        const [tone, sentence] = await rows("health").then(([row]) => verdict(row), (error) => ["critical", `Health unknown: ${error.message}`]);
        line.className = `message ${tone}`;
        // A screen reader announces every change.
        if (line.textContent !== sentence) line.textContent = sentence;
    });
    return line;
}

function brand() {
    return el("div", "brand", el("img", { src: "console/icon.svg", alt: "", width: 24, height: 24 }), "ShardDB");
}

function showConsole() {
    const links = Object.entries(PAGES).map(([name, [title]]) => el("a", { href: `#${name}` }, title));
    const account = el("div", "row account",
        el("span", "dim", `Role: ${session()?.user}`, el("br"), `Database: ${session()?.database}`),
        button("Theme", switchTheme),
        button("Log out", () => call("logout", {}).finally(leave)),
    );
    const [heading, content] = [el("h1", { tabIndex: -1 }), el("div", "stack")];
    document.body.replaceChildren(el("div", "shell",
        el("header", {}, el("div", "side", brand(), el("nav", {}, ...links), account)),
        el("main", "stack", el("div", "row spread", heading, healthLine()), content),
    ));
    let visit = new AbortController();
    const navigate = () => {
        const name = Object.hasOwn(PAGES, location.hash.slice(1)) ? location.hash.slice(1) : "overview";
        const [[title, page, seconds], error] = [PAGES[name], alertBox()];
        visit.abort();
        visit = new AbortController();
        links.forEach((link) => (link.ariaCurrent = link.hash === `#${name}` ? "page" : null));
        document.title = `${title} · ShardDB`;
        heading.textContent = title;
        heading.focus();
        release(content);
        content.replaceChildren(error);
        const load = page(content, visit.signal);
        if (load) repeat(seconds, () => attempt(error, load), visit.signal);
    };
    addEventListener("hashchange", navigate);
    navigate();
}

function showLogin() {
    const user = el("input", { value: "postgres", autocomplete: "username", required: true });
    const password = el("input", { type: "password", autocomplete: "current-password" });
    const [database, error] = [el("input", { value: "postgres", required: true }), alertBox()];
    const form = el("form", "card login",
        brand(),
        el("label", {}, "Role", user),
        el("label", {}, "Password", password),
        el("label", {}, "Database", database),
        error,
        el("button", "primary", "Log in"),
    );
    form.onsubmit = (event) => {
        event.preventDefault();
        attempt(error, () => logIn(user.value, password.value, database.value).then(() => form.isConnected && showConsole()));
    };
    document.body.replaceChildren(el("main", {}, form));
    password.focus();
}

prefersDark.onchange = applyTheme;
applyTheme();
if (session()) showConsole();
else showLogin();
