// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the cookies of a sign-in, and decides whether a request may use its session.
 *
 * `SameSite` is not enough: for a browser, wiki.example.org and ns1.example.org are the same site.
 *
 * Invariants
 *   own-pages-only  A session counts only in requests from the console's own origin, and for addresses that
 *       the person has typed. A change must name that origin.
 *   own-host-only   Over HTTPS the names begin with `__Host-`, so no other host can plant such a cookie.
 *
 * RFC 6265 §4.1; W3C Fetch Metadata Request Headers §2.3.
 */
import { hash } from "node:crypto";
import type { SessionService } from "../../features/sessions/service.ts";
import type { Session } from "../../features/sessions/table.ts";
import type { OidcConfig } from "../../state/config/node/api.ts";
import type { Caller } from "./access.ts";
import type { GuardedRequest } from "./guard.ts";

/** The flow's cookie has to come back with the browser from the provider, which is another site. */
const SAME_SITE = { session: "Strict", flow: "Lax" } as const;
type CookieKind = keyof typeof SAME_SITE;

export function findSessionCaller(
  sessions: Pick<SessionService, "config" | "find">,
  request: GuardedRequest,
): Caller | null {
  const config = sessions.config();
  if (config === null || request.headers["cookie"] === undefined) return null;

  const secret = readCookie(config, "session", request);
  if (secret === null || !isFromConsole(config, request)) return null;
  return findCaller(sessions, secret, false);
}

/** The session of a sign-in link has no cookie. The console sends its secret as a token. */
export const findLinkCaller = (sessions: Pick<SessionService, "find">, token: string) =>
  findCaller(sessions, token, true);

function findCaller(
  sessions: Pick<SessionService, "find">,
  secret: string,
  isByLink: boolean,
): Caller | null {
  const session = sessions.find(secret);
  if (session === null || session.isByLink !== isByLink) return null;

  // A stream must not outlast the role with which it was opened.
  const isValid = (): boolean => sessions.find(secret) === session;
  return { ...describeCaller(session), stored: { isValid } };
}

export function describeCaller({ id, person, permission, isByLink }: Session): Caller {
  const { role, rights } = permission;
  // Users choose their names, and `x (token deploy)` would be found as a change of that token.
  const name = person.name.includes("(") ? JSON.stringify(person.name) : person.name;
  return {
    name: `${isByLink ? "link of" : "user"} ${name}`,
    role,
    ...(rights && { rights }),
    session: id,
  };
}

function isFromConsole({ consoleUrl }: OidcConfig, { method, headers }: GuardedRequest): boolean {
  const { origin, "sec-fetch-site": site } = headers;
  if (site !== undefined && site !== "same-origin" && site !== "none") return false;

  if (origin === undefined) return method === "GET" || method === "HEAD";
  return origin === new URL(consoleUrl).origin;
}

export function readCookie(
  config: OidcConfig,
  kind: CookieKind,
  { headers }: Pick<GuardedRequest, "headers">,
): string | null {
  const start = `${nameCookie(config, kind)}=`;
  const pairs = String(headers["cookie"] ?? "").split(/;\s*/);
  return pairs.find((pair) => pair.startsWith(start))?.slice(start.length) ?? null;
}

/** The value of a header Set-Cookie. 0 seconds remove the cookie. */
export function writeCookie(
  config: OidcConfig,
  kind: CookieKind,
  value: string,
  maxAgeSecs: number,
): string {
  const attributes = ["Path=/", `Max-Age=${maxAgeSecs}`, "HttpOnly", `SameSite=${SAME_SITE[kind]}`];
  if (isSecure(config)) attributes.push("Secure");
  return [`${nameCookie(config, kind)}=${value}`, ...attributes].join("; ");
}

/** Consoles on other ports or paths of one host share its cookies, so each has names of its own. */
function nameCookie(config: OidcConfig, kind: CookieKind): string {
  const suffix = hash("sha256", config.consoleUrl).slice(0, 8);
  return `${isSecure(config) ? "__Host-" : ""}azimuth-${kind}-${suffix}`;
}

const isSecure = ({ consoleUrl }: OidcConfig): boolean => consoleUrl.startsWith("https:");
