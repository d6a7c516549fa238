// Client for the HTTP API. An error response is thrown as an Error with the server's message. Every
// request has a timeout. If a change may have taken effect despite an error, the error says so.

export const API = "/api/v1/";

let askForToken = async () => null;

/* Sets the function that prompts for a login when the server requires one. It gets the reason and
 * whether the server has rejected a stored token. It returns a token, or a whole Authorization
 * header with the scheme Basic. */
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

const READ_TIMEOUT_MS = 20000;
const CHANGE_TIMEOUT_MS = 60000;

async function problemOf(response) {
  const text = await response.text().catch(() => "");
  let problem = {};
  try {
    problem = JSON.parse(text) ?? {};
  } catch {
    // Not JSON, so the response came from a proxy.
  }
  const { status, headers } = response, { detail, errno, outcome } = problem;
  return Object.assign(new Error(detail ?? (text || response.statusText)), {
    status, errno, outcome: outcome ?? (status < 500 ? "not_done" : "unknown"),
    retrySeconds: Number(headers.get("Retry-After")) || 1,
  });
}

/* Rewrites the error of a change, unless the change has certainly had no effect. */
function withOutcome(error) {
  const note = { not_done: null, done: "The change took effect",
    partial: "The change took effect only in part" }[error.outcome];
  if (note === null) return error;
  error.message = `${note ?? "It is unknown whether the change took effect"} `
    + `(${error.message.replace(/\.$/, "")}). Check before you try again.`;
  return Object.assign(error, { mayBeDone: true });
}

/* Calls work(signal), and fails with a message if that takes too long or the network fails. */
async function limited(ms, signal, work) {
  const late = new AbortController(), timer = setTimeout(() => late.abort(), ms);
  try {
    return await work(AbortSignal.any([late.signal, ...signal ? [signal] : []]));
  } catch (error) {
    signal?.throwIfAborted();
    if (error.status) throw error;
    throw new Error(late.signal.aborted ? `The server has not responded for ${ms / 1000} seconds.`
      : "Cannot reach the server.");
  } finally {
    clearTimeout(timer);
  }
}

/* One attempt. read(response) is part of it, and gives the result. */
function attempt(path, token, { signal, timeoutMs, isChange, read = (all) => all, ...options }) {
  const headers = { ...options.headers };
  if (token) headers.Authorization = token.startsWith("Basic ") ? token : `Bearer ${token}`;
  // A browser sends a request again if a reused connection breaks, and the gateway notices that.
  if (isChange) headers["Topicfs-Once"] = crypto.getRandomValues(new BigUint64Array(2)).join("-");
  return limited(timeoutMs ?? (isChange ? CHANGE_TIMEOUT_MS : READ_TIMEOUT_MS), signal,
    async (limit) => {
      const response = await fetch(path.startsWith("/") ? path : API + path,
        { ...options, headers, signal: limit });
      if (!response.ok) throw await problemOf(response);
      return read(response);
    }).catch((error) => { throw isChange ? withOutcome(error) : error; });
}

/* Checks a login with a single request, because each rejected one counts as a failed login. */
export async function checkLogin(token) {
  if (!/^[ -~]+$/.test(token))
    throw new Error("A token has only ASCII characters. For a password, also enter the user.");
  return attempt("me", token, { read: (response) => response.json() });
}

/* The longest total wait for a change. After that the user may no longer expect it to happen. */
const CHANGE_WAIT_MAX_S = 5;

/* Waits before a request that got 429 is repeated. Such a request has had no effect. waited is the
 * time in seconds that it has waited so far, and the result is the new total. */
async function waitForQuota(problem, { isChange, signal }, waited) {
  const seconds = problem.retrySeconds;
  if (isChange && waited + seconds > CHANGE_WAIT_MAX_S) throw problem;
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

/* Returns false if the user declines. Several requests may get a 401 at once, and share a prompt. */
async function signIn(problem, wasRejected) {
  if (declinedOn === location.href) return false;
  sessionStorage.removeItem("token");
  asking ??= askForToken(problem.message, wasRejected).finally(() => { asking = null; });
  const given = await asking;
  if (given) sessionStorage.setItem("token", given);
  else declinedOn = location.href;
  return Boolean(given);
}

/* Lets the next request prompt for a login although the user has declined. */
export function allowPrompt() {
  declinedOn = null;
}

/* fetch() with the token. path is relative to the API, or absolute. The timeout ends with the
 * headers, or with options.read(response) if there is one. */
export async function request(path, options = {}) {
  for (let waited = 0; ;) {
    const token = sessionStorage.getItem("token");
    try {
      return await attempt(path, token, options);
    } catch (problem) {
      if (problem.status === 429) waited = await waitForQuota(problem, options, waited);
      else if (problem.status !== 401) throw problem;
      else if (token === sessionStorage.getItem("token") && !await signIn(problem, Boolean(token)))
        throw problem;
    }
  }
}

/* The text of an empty list, which omits what the login may not see. */
export function orHidden(text) {
  return sessionStorage.getItem("token") ? `${text} Your login may lack the permission to see some.`
    : text;
}

const readJson = (response) => (response.status === 204 ? null : response.json());

export function get(path, signal) {
  return request(path, { signal, read: readJson });
}

export function getText(path, signal) {
  return request(path, { signal, read: (response) => response.text() });
}

/* Makes a change. body is an object, or a string that is already JSON. `more` has options for
 * request(). */
export function send(method, path, body, more = {}) {
  return request(path, {
    method,
    headers: body === undefined ? {} : { "Content-Type": "application/json" },
    body: typeof body === "string" ? body : JSON.stringify(body),
    isChange: true,
    read: readJson,
    ...more,
  });
}

const CHECKS_MAX = 8;

/* Like send(), after check(), which reads the current state and throws if the change would
 * overwrite something that the user has not seen. The broker rejects the change if the cluster has
 * changed since the check, which is then repeated. */
export async function sendChecked(check, method, path, body) {
  for (let cnt = 1; ; cnt++) {
    // A broker of an older release has no revision.
    const { revision } = await get("cluster/controller");
    await check();
    try {
      return await send(method, revision ? `${path}?if_revision=${revision}` : path, body);
    } catch (error) {
      if (error.errno !== "ESTALE" || error.mayBeDone) throw error;
      if (cnt === CHECKS_MAX)
        throw new Error("The cluster keeps changing, so nothing was saved. Try again.");
    }
  }
}

/* Returns the error of a check. Its message starts with `what`. */
export function changedError(what) {
  return new Error(`${what} has changed meanwhile, so nothing was saved. Close this dialog, and `
    + "look at it again.");
}
