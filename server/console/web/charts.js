// Charts over time, drawn by Plotly.js.

import { el } from "./dom.js";

/** @typedef {import("./api.js").Row} Row */
/** @typedef {{times: string[], samples: (Row | undefined)[]}} Timeline */

const { Plotly } = /** @type {any} */ (globalThis);
const CONFIG = { displayModeBar: false, responsive: true };
/** @type {Record<string, {seconds: number, count: number}>} */
const PERIODS = {
    "Last 15 minutes": { seconds: 5, count: 180 },
    "Last hour": { seconds: 60, count: 60 },
    "Last 6 hours": { seconds: 60, count: 360 },
};
/** Intervals that a chart spans while a cluster is younger than its period. */
const COUNT_MIN = 12;
/** The colors of lines that a theme has. Further lines differ by their dashes. */
const COLORS = 3;
const DASHES = ["solid", "dash", "dot", "dashdot"];
/** Characters of a name that fit beside the pointer. */
const LABEL_MAX = 40;

let period = Object.keys(PERIODS)[0];

/** @param {() => void} redraw */
export function periodPicker(redraw) {
    const picker = el("select", { ariaLabel: "Period" }, ...Object.keys(PERIODS).map((name) => el("option", { selected: name === period }, name)));
    picker.onchange = () => {
        period = picker.value;
        redraw();
    };
    return picker;
}

/** Every interval of the chosen period, so that one without a sample shows as a gap. @param {Row[]} history @returns {Timeline} */
export function timeline(history) {
    const { seconds, count } = PERIODS[period];
    const known = new Map(history.filter((row) => row.seconds === seconds).map((row) => [Date.parse(row.time), row]));
    const [step, last] = [seconds * 1000, known.size ? Math.max(...known.keys()) : Date.now()];
    const length = Math.min(count, Math.max(COUNT_MIN, 1 + (last - Math.min(...known.keys())) / step));
    const ends = Array.from({ length }, (_, at) => last - (length - 1 - at) * step);
    // Plotly knows no time zones.
    const offset = new Date(last).getTimezoneOffset() * 60_000;
    return { times: ends.map((end) => new Date(end - offset).toISOString().slice(0, 19)), samples: ends.map((end) => known.get(end)) };
}

/** @param {string} name */
function color(name) {
    return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

/** @param {HTMLElement} element @param {object[]} traces @param {object} yaxis @param {object} layout */
function draw(element, traces, yaxis, layout) {
    if (!element.isConnected) return;
    const axis = { gridcolor: color("line"), zeroline: false, fixedrange: true, automargin: true, ticks: "", ticklabelstandoff: 7 };
    Plotly.react(element, traces, {
        uirevision: true,
        margin: { l: 48, r: 28, t: 8, b: 28 },
        paper_bgcolor: color("card"),
        plot_bgcolor: color("card"),
        font: { color: color("dim"), family: getComputedStyle(element).fontFamily, size: 11 },
        hoverlabel: { bgcolor: color("card"), bordercolor: color("line"), font: { color: color("text") } },
        xaxis: { ...axis, type: "date", showgrid: false, nticks: 5, tickangle: 0, tickformat: PERIODS[period].seconds < 60 ? "%H:%M:%S" : "%H:%M" },
        yaxis: { ...axis, ...yaxis },
        ...layout,
    }, CONFIG);
}

/** @param {HTMLElement} element @param {Timeline} timeline @param {Record<string, (row: Row) => number | null>} series @param {string} unit */
export function lines(element, { times, samples }, series, unit) {
    const traces = Object.entries(series).map(([name, value], at) => ({
        name,
        x: times,
        y: samples.map((sample) => (sample ? value(sample) : null)),
        mode: "lines",
        line: { color: color(`series-${at % COLORS}`), dash: DASHES[Math.floor(at / COLORS) % DASHES.length], width: 1.8 },
        fill: at === 0 ? "tozeroy" : "none",
        fillcolor: `${color("series-0")}1c`,
    }));
    const format = unit === "B" ? ".3~s" : ",.4~r";
    const top = 1.1 * Math.max(...traces.flatMap(({ y }) => y.map(Number))) || 1;
    const legend = { orientation: "h", x: 1, xanchor: "right", y: 1, yanchor: "bottom", traceorder: "normal" };
    draw(element, traces, { range: [0, top], nticks: 5, tickformat: format, hoverformat: format, ticksuffix: unit }, { hovermode: "x unified", legend });
}

/** Plotly reads tags in labels. @param {string} label */
function plain(label) {
    return label.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** Stacked bars, without a legend. @param {HTMLElement} element @param {string[]} times @param {{name: string, color: string, values: number[]}[]} layers */
export function stack(element, times, layers) {
    const traces = layers.map((layer) => ({ type: "bar", name: plain(layer.name.slice(0, LABEL_MAX)), x: times, y: layer.values, marker: { color: color(layer.color) } }));
    const top = 1.1 * Math.max(1, ...times.map((_, at) => layers.reduce((sum, { values }) => sum + values[at], 0)));
    const layout = { barmode: "stack", bargap: 0.1, showlegend: false, hovermode: "x unified" };
    draw(element, traces.length ? traces : [{ type: "bar", x: times, y: times.map(() => 0) }], { range: [0, top], nticks: 5, hoverformat: ",.3~r" }, layout);
}

/** @param {HTMLElement} element @param {string[]} times @param {string[]} labels @param {(number | null)[][]} rates A row for each label. */
export function heatMap(element, times, labels, rates) {
    // On a linear scale one burst would hide all other load.
    const scaled = (/** @type {number} */ rate) => Math.log10(1 + rate);
    const ticks = [0, 10, 100, 1000, 10_000, 100_000];
    const trace = {
        type: "heatmap",
        x: times,
        y: labels.map(plain),
        z: rates.map((row) => row.map((rate) => rate && scaled(rate))),
        customdata: rates,
        zmin: 0,
        zmax: scaled(Math.max(100, ...rates.map((row) => Math.max(...row.map(Number))))),
        ygap: 1,
        colorscale: [[0, color("cold")], [0.55, color("warm")], [1, color("hot")]],
        colorbar: { thickness: 8, outlinewidth: 0, tickvals: ticks.map(scaled), ticktext: ticks.map((rate) => `${rate}/s`) },
        hoverongaps: false,
        hovertemplate: "%{y}<br>%{customdata:,.0f} requests a second at %{x}<extra></extra>",
    };
    draw(element, [trace], { type: "category", autorange: "reversed", showgrid: false }, {});
}

/** Frees the charts within an element that is about to go. @param {HTMLElement} parent */
export function release(parent) {
    parent.querySelectorAll(".chart").forEach((chart) => Plotly.purge(chart));
}
