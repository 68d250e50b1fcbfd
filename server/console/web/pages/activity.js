// What active sessions have waited for and run, and whose they were.

import { rows } from "../api.js";
import { periodPicker, stack, timeline } from "../charts.js";
import { card, el, update } from "../dom.js";
import { number } from "../format.js";

/** @typedef {import("../api.js").Row} Row */
/** @typedef {{name: string, color: string, values: number[], total: number}} Layer */

const DIMENSIONS = { wait: "By wait", statement: "By statement", role: "By role" };
/** Names with a color of their own in a chart. */
const NAMED_MAX = 6;

/** Every interval with a sample and the last one that has ended, as rows for `timeline`. @param {Row[]} activity */
function intervals(activity) {
    return activity.flatMap(({ seconds, ends }) => {
        const last = Math.floor((Date.now() / 1000 - 1) / seconds) * seconds;
        return [...ends, last].map((end) => ({ seconds, end, time: new Date(end * 1000).toISOString() }));
    });
}

/**
 * The largest names of a dimension in the period, and the sum of the rest, as average active sessions in each interval.
 * @param {Row[]} activity @param {string} dimension @param {(Row | undefined)[]} shown @returns {Layer[]}
 */
function layersOf(activity, dimension, shown) {
    const sum = (/** @type {number[]} */ values) => values.reduce((total, value) => total + value, 0);
    const seconds = shown.find(Boolean)?.seconds;
    const all = activity.filter((row) => row.dimension === dimension && row.seconds === seconds).map(({ name, ends, samples }) => {
        const known = new Map(ends.map((/** @type {number} */ end, /** @type {number} */ at) => [end, samples[at] / seconds]));
        const values = shown.map((interval) => known.get(interval?.end) ?? 0);
        return { name, values, total: sum(values) };
    }).filter(({ total }) => total > 0).sort((one, other) => other.total - one.total);
    const named = all.filter(({ name }) => name != null).slice(0, NAMED_MAX);
    const rest = all.filter((layer) => !named.includes(layer));
    const values = shown.map((_, at) => sum(rest.map((layer) => layer.values[at])));
    const others = rest.length ? [{ name: "Others", color: "dim", values, total: sum(values) }] : [];
    return [...named.map((layer, at) => ({ ...layer, color: `series-${at}` })), ...others];
}

/** Statements are too long for the legend of a chart. @param {Layer[]} layers @param {boolean} isCode */
function legend(layers, isCode) {
    const whole = layers.reduce((sum, { total }) => sum + total, 0);
    const items = layers.map(({ name, color, total }) => el("li", {},
        el("span", `swatch ${color}`),
        el("strong", {}, `${number((100 * total) / whole)} %`),
        isCode && color !== "dim" ? el("code", { title: name }, name) : el("span", {}, name),
    ));
    return items.length ? items : [el("li", "dim", "No session that you may see was found active.")];
}

/** @type {import("../main.js").Page} */
export function activity(root, left) {
    /** @type {Row[]} */
    let known = [];
    const parts = Object.entries(DIMENSIONS).map(([dimension, title]) => (
        { dimension, title, chart: el("div", { className: "chart", role: "img", ariaLabel: title }), list: el("ul", "shares") }
    ));
    const draw = () => {
        const { times, samples } = timeline(intervals(known));
        for (const { dimension, chart, list } of parts) {
            const layers = layersOf(known, dimension, samples);
            stack(chart, times, layers);
            update(list, legend(layers, dimension === "statement"));
        }
    };
    root.append(
        el("div", "row", periodPicker(draw), el("span", "dim", "Average active sessions on all nodes, sampled once a second")),
        ...parts.map(({ title, chart, list }) => card(title, el("div", "grid", chart, list))),
    );
    addEventListener("themechange", draw, { signal: left });
    return async () => {
        known = await rows("activity");
        draw();
    };
}
