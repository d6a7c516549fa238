// Client for the HTTP API. An error response is thrown as an Error with the server's message.

export const API = "/api/v1/";

let askForToken = async () => null;

/* Sets the function that prompts for a login when the server requires one. It returns a token, or a
 * whole Authorization header with the scheme Basic. */
export function onTokenWanted(ask) {
  askForToken = ask;
}

let reportThrottling = () => {};

/* Sets the function that is called with the reason while a request waits because of a quota. */
export function onThrottled(report) {
  reportThrottling = report;
}

export function topicPath(topic) {
  return `topics/${encodeURIComponent(topic)}`;
}

export function groupPath(group) {
  return `consumer-groups/${encodeURIComponent(group)}`;
}

export function subjectPath(subject) {
  return `/subjects/${encodeURIComponent(subject)}`;
}

async function problemOf(response) {
  const text = await response.text();
  let detail = text || response.statusText;
  try {
    detail = JSON.parse(text).detail ?? detail;
  } catch {
    // Not JSON, so the response came from a proxy.
  }
  return Object.assign(new Error(detail), { status: response.status });
}

/* The longest total wait for a change. After that the user may no longer expect it to happen. */
const CHANGE_WAIT_MAX_S = 5;

/* Waits before a request that got 429 is repeated. Such a request has had no effect. waited is the
 * time in seconds that it has waited so far, and the result is the new total. */
async function waitForQuota(response, problem, { method = "GET", signal }, waited) {
  const seconds = Number(response.headers.get("Retry-After")) || 1;
  if (method !== "GET" && waited + seconds > CHANGE_WAIT_MAX_S) throw problem;
  if (waited + seconds > 1) reportThrottling(problem.message);
  // Ask again after a few seconds at most, because the quota may have been raised.
  const pause = Math.min(seconds, CHANGE_WAIT_MAX_S);
  await new Promise((done) => { setTimeout(done, 1000 * pause); });
  signal?.throwIfAborted();
  return waited + pause;
}

let asking = null;
/* The URL at which the user canceled the token prompt. The next page prompts again. */
let declinedOn = null;

/* fetch() with the token. path is relative to the API, or absolute. */
export async function request(path, options = {}) {
  for (let waited = 0; ;) {
    const token = sessionStorage.getItem("token");
    const headers = { ...options.headers };
    if (token) headers.Authorization = token.startsWith("Basic ") ? token : `Bearer ${token}`;
    const url = path.startsWith("/") ? path : API + path;
    const response = await fetch(url, { ...options, headers }).catch((error) => {
      if (error.name === "AbortError") throw error;
      throw new Error("Cannot reach the server.");
    });
    if (response.ok) return response;
    const problem = await problemOf(response);
    if (response.status === 429) {
      waited = await waitForQuota(response, problem, options, waited);
      continue;
    }
    if (response.status !== 401) throw problem;
    if (token !== sessionStorage.getItem("token")) continue;
    if (declinedOn === location.href) throw problem;
    // Several requests may get a 401 at once. They share one prompt.
    asking ??= askForToken(problem.message).finally(() => { asking = null; });
    const given = await asking;
    if (!given) {
      declinedOn = location.href;
      throw problem;
    }
    sessionStorage.setItem("token", given);
  }
}

export async function get(path, signal) {
  return (await request(path, { signal })).json();
}

/* body is an object, or a string that is already JSON. */
export async function send(method, path, body) {
  const response = await request(path, {
    method,
    headers: body === undefined ? {} : { "Content-Type": "application/json" },
    body: typeof body === "string" ? body : JSON.stringify(body),
  });
  return response.status === 204 ? null : response.json();
}
