// The JSON API. The session is kept for this tab only.

/** @typedef {Record<string, any>} Row */

/** @returns {{token: string, user: string, database: string} | null} */
export function session() {
    return JSON.parse(sessionStorage.getItem("session") ?? "null");
}

/** Forgets the session, and with it everything on the page. */
export function leave() {
    sessionStorage.clear();
    location.reload();
}

/** @param {string} path @param {object} [body] @param {AbortSignal} [signal] @returns {Promise<any>} */
export async function call(path, body, signal) {
    const headers = { "Content-Type": "application/json", Authorization: `Bearer ${session()?.token}` };
    const request = { method: body ? "POST" : "GET", headers, body: JSON.stringify(body), signal };
    const response = await fetch(`api/v1/${path}`, request).catch(() => {
        throw new Error(signal?.aborted ? "Cancelled." : "This node does not answer.");
    });
    if (response.status === 401 && session()) leave();
    if (response.ok) return response.json();
    const answer = await response.json().catch(() => null);
    throw new Error(answer?.error?.message ?? `The request has failed with status ${response.status}.`);
}

/** @param {string} view @returns {Promise<Row[]>} */
export async function rows(view) {
    return (await call(view)).rows;
}

/** @param {string} user @param {string} password @param {string} database */
export async function logIn(user, password, database) {
    const { token } = await call("login", { user, password, database });
    sessionStorage.setItem("session", JSON.stringify({ token, user, database }));
}
