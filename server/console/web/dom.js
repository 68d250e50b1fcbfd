// The parts that pages are made of. Strings only ever become text nodes, so no name or statement can become markup.

/** @typedef {import("./api.js").Row} Row */
/** @typedef {Node | string | number | null | undefined | false} Child */
/** @typedef {{title: string, key: string, show?: (value: any, row: Row) => Child, style?: "number" | "wide"}} Column */

/** Rows that a table draws. Its filter and its order find the others. */
const ROWS_MAX = 1000;

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {string | Record<string, unknown>} properties Or just the classes.
 * @param {Child[]} children
 */
export function el(tag, properties = {}, ...children) {
    const element = document.createElement(tag);
    Object.assign(element, typeof properties === "string" ? { className: properties } : properties);
    element.append(...children.filter((child) => child != null && child !== false).map((child) => (child instanceof Node ? child : `${child}`)));
    return element;
}

/** @param {string} title @param {Child[]} children */
export function card(title, ...children) {
    return el("section", "card", el("h2", {}, title), ...children);
}

/** @param {string} label @param {() => unknown} onclick @param {Record<string, unknown>} [properties] */
export function button(label, onclick, properties) {
    return el("button", { type: "button", onclick, ...properties }, label);
}

/** @param {string} text */
export function code(text) {
    return el("code", {}, text);
}

const TONES = {
    good: ["active", "done", "live"],
    busy: ["running", "migrating", "syncing", "waiting"],
    warning: ["warning", "draining", "decommissioning", "idle in transaction", "idle in transaction (aborted)"],
    critical: ["critical", "failed", "offline", "down", "blocked"],
};

/** @param {string} state */
export function tone(state) {
    return Object.entries(TONES).find(([, states]) => states.includes(state))?.[0] ?? "";
}

/** @param {string | null} state */
export function badge(state) {
    return state && el("span", `badge ${tone(state)}`, state);
}

/** A place for an error, which is hidden while it is empty. */
export function alertBox() {
    return el("p", { className: "message critical", role: "alert" });
}

/** Does something, and shows its error or else none. @param {HTMLElement} box @param {() => unknown} action */
export async function attempt(box, action) {
    try {
        await action();
        box.textContent = "";
    } catch (error) {
        box.textContent = error instanceof Error ? error.message : `${error}`;
    }
}

/**
 * Replaces an element's children, unless the user is selecting text in them. A button keeps the focus by its name.
 * @param {HTMLElement} parent @param {Node[]} children
 */
export function update(parent, children) {
    const selection = getSelection();
    if (selection && !selection.isCollapsed && parent.contains(selection.anchorNode)) return;
    const focused = parent.contains(document.activeElement) && document.activeElement?.getAttribute("name");
    parent.replaceChildren(...children);
    if (focused) [...parent.querySelectorAll("button")].find(({ name }) => name === focused)?.focus({ preventScroll: true });
}

/** @param {string} title @param {string} key @param {(value: any) => string} show @returns {Column} */
export function figure(title, key, show) {
    return { title, key, show, style: "number" };
}

/** @param {any} a @param {any} b */
function compare(a, b) {
    return Number.isNaN(a - b) ? `${a ?? ""}`.localeCompare(`${b ?? ""}`) : a - b;
}

/** A table that keeps its order and filter when its rows are replaced. */
export class Table {
    /** @type {Row[]} */
    #rows = [];
    #order = { key: "", sign: 1 };
    #body = el("tbody");
    #note = el("p", "dim", "Loading…");
    #filter = el("input", { type: "search", placeholder: "Filter", ariaLabel: "Filter", oninput: () => this.#draw() });

    /** @param {Column[]} columns @param {string} empty What it says without rows. */
    constructor(columns, empty = "Nothing to show.") {
        this.columns = columns;
        this.empty = empty;
        const heading = (/** @type {Column} */ { title, key, style }) => el("th", style, title && button(title, () => this.#sort(key)));
        this.head = el("tr", {}, ...columns.map(heading));
        this.element = el("div", "scroll", el("table", {}, el("thead", {}, this.head), this.#body), this.#note);
    }

    /** Itself under a title and a filter. @param {string} title */
    card(title) {
        return el("section", "card", el("div", "row spread", el("h2", {}, title), this.#filter), this.element);
    }

    /** @param {Row[]} rows */
    show(rows) {
        this.#rows = rows;
        this.#draw();
        return this;
    }

    /** @param {string} key */
    #sort(key) {
        this.#order = { key, sign: this.#order.key === key ? -this.#order.sign : 1 };
        const direction = this.#order.sign > 0 ? "ascending" : "descending";
        this.columns.forEach((column, at) => (this.head.cells[at].ariaSort = column.key === key ? direction : null));
        this.#draw();
    }

    #draw() {
        const [{ key, sign }, wanted] = [this.#order, this.#filter.value.toLowerCase()];
        const rows = this.#rows.filter((row) => Object.values(row).join(" ").toLowerCase().includes(wanted));
        if (key) rows.sort((a, b) => sign * compare(a[key], b[key]));
        const cells = (/** @type {Row} */ row) => this.columns.map(({ key, show, style }) => el("td", style, show ? show(row[key], row) : row[key]));
        update(this.#body, rows.slice(0, ROWS_MAX).map((row) => el("tr", {}, ...cells(row))));
        this.#note.textContent = rows.length > ROWS_MAX ? `The first ${ROWS_MAX} rows.` : rows.length ? "" : wanted ? "Nothing matches." : this.empty;
    }
}
