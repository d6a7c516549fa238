// Client for the HTTP API. An error response is thrown as an Error with the server's message.

export const API = "/api/v1/";

let askForToken = async () => null;

/* Sets the function that prompts for a login when the server requires one. It returns a token, or a
 * whole Authorization header with the scheme Basic. */
export function onTokenWanted(ask) {
  askForToken = ask;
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

let asking = null;
/* The URL at which the user canceled the token prompt. The next page prompts again. */
let declinedOn = null;

/* fetch() with the token. path is relative to the API, or absolute. */
export async function request(path, options = {}) {
  for (;;) {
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
