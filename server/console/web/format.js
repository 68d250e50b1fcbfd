// Numbers and times as people read them.

/** @typedef {number | null | undefined} Figure */

const UNKNOWN = "–";

/** @param {Figure} value */
export function number(value) {
    return value?.toLocaleString("en", { maximumFractionDigits: value >= 100 ? 0 : value >= 1 ? 1 : 2 }) ?? UNKNOWN;
}

/** @param {Figure} value */
export function bytes(value) {
    if (value == null) return UNKNOWN;
    const power = Math.min(5, Math.floor(Math.log10(Math.max(1, value)) / 3));
    return `${number(value / 1000 ** power)} ${["B", "kB", "MB", "GB", "TB", "PB"][power]}`;
}

/** @param {Figure} ms */
export function duration(ms) {
    if (ms == null) return UNKNOWN;
    const [unit, size] = Object.entries({ h: 3_600_000, min: 60_000, s: 1000 }).find(([, size]) => ms >= size) ?? ["ms", 1];
    return `${number(Math.max(0, ms) / size)} ${unit}`;
}

/** @param {string} timestamp */
export function time(timestamp) {
    const date = new Date(timestamp);
    return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}

/** @param {number} value @param {string} noun */
export function count(value, noun) {
    return `${number(value)} ${noun}${value === 1 ? "" : "s"}`;
}
