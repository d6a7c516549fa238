// Signs in through the OIDC provider, with the authorization code flow and PKCE.

const ENDPOINT = "/api/v1/sign-in";
const TIMEOUT_MS = 20000;

function base64url(bytes) {
  return btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

function random() {
  return base64url(crypto.getRandomValues(new Uint8Array(32)));
}

function ownUrl() {
  return location.origin + location.pathname;
}

/* Returns the provider, or null if the gateway has none or cannot reach it. */
export async function findProvider() {
  const response = await fetch(ENDPOINT, { signal: AbortSignal.timeout(TIMEOUT_MS) })
    .catch(() => null);
  return response?.ok ? (await response.json()).provider : null;
}

/* Leaves the console for the provider's page. */
export async function beginSignIn(provider) {
  if (!crypto.subtle) throw new Error("Single sign-on needs HTTPS.");
  const attempt = { state: random(), verifier: random(), hash: location.hash };
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(attempt.verifier));
  const url = new URL(provider.url);
  for (const [name, value] of Object.entries({
    response_type: "code",
    client_id: provider.client_id,
    scope: provider.scope,
    redirect_uri: ownUrl(),
    state: attempt.state,
    code_challenge: base64url(digest),
    code_challenge_method: "S256",
  })) url.searchParams.set(name, value);
  if (provider.audience) url.searchParams.set("audience", provider.audience);
  sessionStorage.setItem("attempt", JSON.stringify(attempt));
  location.assign(url);
}

/* Stores the refresh token, and returns the access token. */
async function redeem(grant) {
  const response = await fetch(ENDPOINT, {
    method: "POST",
    signal: AbortSignal.timeout(TIMEOUT_MS),
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(grant),
  });
  const result = await response.json();
  if (!response.ok) throw new Error(result.detail);
  const refresh = result.refresh_token ?? grant.refresh_token;
  if (refresh) sessionStorage.setItem("refresh", refresh);
  return result.access_token;
}

/* Completes a sign-in if the provider has just sent the browser back. */
export async function finishSignIn() {
  const query = new URLSearchParams(location.search);
  if (!query.has("state")) return;
  const attempt = JSON.parse(sessionStorage.getItem("attempt"));
  sessionStorage.removeItem("attempt");
  history.replaceState(null, "", ownUrl() + (attempt?.hash ?? ""));
  // Another site must not sign this browser in as a user of its choice.
  if (query.get("state") !== attempt?.state) throw new Error("This tab did not start the sign-in.");
  if (query.has("error")) throw new Error(query.get("error_description") ?? query.get("error"));
  sessionStorage.setItem("token", await redeem({
    code: query.get("code"), code_verifier: attempt.verifier, redirect_uri: ownUrl(),
  }));
}

/* Returns a new access token if the current one has expired and can be renewed, or else null. */
export async function renewToken(why) {
  const refresh = sessionStorage.getItem("refresh");
  sessionStorage.removeItem("refresh");
  if (!refresh || !why.includes("expired")) return null;
  return redeem({ refresh_token: refresh }).catch(() => null);
}
