// SPDX-License-Identifier: Apache-2.0
/**
 * Checks every request over TCP before its body is read: limits, origin, credentials, role, rights.
 *
 * The cheapest check comes first. The limits on requests and wrong tokens apply only to addresses
 * that other machines can reach: a local program has easier ways to harm the server.
 *
 * Invariants
 *   T1  A network that has sent too many wrong tokens gets the same refusal for every short token,
 *       right or wrong, so guessing one takes longer than any token is in use. A valid token that is
 *       too long to be guessed still passes: other clients may share the address.
 *   T2  A caller with rights passes only to routes that declare that they ask for them. So a new route
 *       is closed to it until somebody has thought about it.
 */

import {
  jsonReply,
  PROBLEM_MEDIA,
  type Problem,
  problemReply,
  type Reply,
} from "../../runtime/http/problem.ts";
import type { OpenKind, RouteRow } from "../../runtime/http/route.ts";
import { includesRole, type Role } from "../../state/documents/roles.ts";
import {
  type AccessRules,
  ANONYMOUS_CALLER,
  type Caller,
  type Credentials,
  DEFAULT_RULES,
  identify,
  type Proof,
  tokenIn,
} from "./access.ts";
import { type GuardedRequest, isLoopbackAddress, refuseMistaken, refuseStranger } from "./guard.ts";
import { createPace } from "./pace.ts";
import { tokenAdvice } from "./sign-in.ts";

/** Why requests are refused: the labels of `azimuth_api_refused_total`. */
export const refusals = [
  "origin",
  "body",
  "rate",
  "token",
  "credentials",
  "role",
  "rights",
] as const;
export type Refusal = (typeof refusals)[number];

export interface GateOptions {
  /** The listener's own address. */
  readonly address: string;
  readonly socketPath: string | null;
  readonly credentials: Credentials;
  /** For each address of other machines. */
  readonly requestsPerSecond: () => number;
  /** Whether routes of this kind need no credentials. */
  readonly isOpen?: (what: OpenKind) => boolean;
  readonly rules?: () => AccessRules;
}

export interface Knock extends GuardedRequest, Proof {
  readonly peer: string;
  /** Of the route; null if there is none at this path. */
  readonly role: Role | null;
  /** Octets of a body that the route takes; 0 if it has none. */
  readonly bodyMax?: number;
  /** Of a route that the operator may open to all. */
  readonly openAs?: OpenKind | undefined;
  /** Of the route. */
  readonly rights?: RouteRow["rights"];
  /** What somebody without that role can do instead; "" for nothing. */
  readonly otherwise?: string;
}

export interface Refused {
  readonly why: Refusal;
  readonly reply: Reply;
  /** Of a refusal for lack of rights, which the audit log gets. */
  readonly caller?: Caller;
}

export type Gate = (knock: Knock) => Caller | Refused;

/** Octets of a body that are read before it is refused, of a route that wants none. */
export const BODY_MAX = 1024;
/** Wrong tokens at once, and one more in so many seconds: a misspelt one in a scraper passes. */
const GUESSES = { atOnce: 10, secs: 6 } as const;
/** Characters of a token that is too long to be guessed: 80 bits in hexadecimal. */
const LONG_TOKEN = 20;

export function createGate(options: GateOptions): Gate {
  const { address, socketPath, credentials, requestsPerSecond, isOpen = () => false } = options;
  const isLocal = isLoopbackAddress(address);
  const requests = createPace({ rate: requestsPerSecond, size: () => 2 * requestsPerSecond() });
  const guesses = createPace({ rate: () => 1 / GUESSES.secs, size: () => GUESSES.atOnce });
  return (knock) => {
    const { peer } = knock;
    const rules = options.rules?.() ?? DEFAULT_RULES;
    if (!isLocal) {
      const wait = requests.wait(peer);
      if (wait > 0) return refuse("rate", tooMany("Too many requests.", wait));
      requests.take(peer);
    }
    const strange = isLocal
      ? (refuseStranger(knock, address, rules.publicOrigin) ?? refuseMistaken(knock, socketPath))
      : refuseOrigin(knock, rules.publicOrigin);
    if (strange !== null) return refuse("origin", strange);
    const tooLarge = refuseBody(knock);
    if (tooLarge !== null) return refuse("body", tooLarge);
    const signedIn = credentials.ofSession?.(knock);
    const proof = signedIn ? { ...knock, signedIn } : knock;
    const caller = identify(proof, credentials, isLocal ? rules : null);
    const hasToken = (knock.authorization ?? knock.apiKey) !== undefined;
    const isPublic = knock.openAs !== undefined && isOpen(knock.openAs);
    if (!isLocal && hasToken) {
      const wait = guesses.wait(peer);
      const passes = "role" in caller && (tokenIn(knock, credentials) ?? "").length >= LONG_TOKEN;
      if (wait > 0 && !passes) return refuse("token", tooMany("Too many wrong tokens.", wait));
    }
    if (!("role" in caller)) {
      // A local proxy may send a password of its own with each request.
      const mayIgnoreToken = isLocal && knock.openAs === "sign-in";
      if (isPublic && (!hasToken || mayIgnoreToken)) return ANONYMOUS_CALLER;
      if (caller.isGuess) guesses.take(peer);
      const reply = askForCredentials(knock, caller.detail, rules);
      return refuse(caller.isGuess ? "token" : "credentials", reply);
    }
    if (caller.rights !== undefined && knock.role !== null && knock.rights === undefined) {
      const detail = `The ${caller.name} is limited to zones, and may not use this route.`;
      return isPublic
        ? ANONYMOUS_CALLER
        : { ...refuse("rights", problemReply(403, detail)), caller };
    }
    const mayReaderReport = !rules.hasReporter && caller.name !== "" && caller.stored === undefined;
    const needed = knock.role === "report" && mayReaderReport ? "read" : knock.role;
    if (needed === null || includesRole(caller.role, needed)) return caller;
    const who = caller.name === "" ? "requests without a token have" : `${caller.name} has`;
    const detail = `This needs the role ${knock.role}, but ${who} the role ${caller.role}.`;
    return refuse("role", problemReply(403, `${detail} ${knock.otherwise ?? ""}`.trim()));
  };
}

const refuse = (why: Refusal, reply: Reply): Refused => ({ why, reply });

/** A chunked body has no declared length, so its reader counts the bytes. */
function refuseBody({ headers, bodyMax = 0 }: Knock): Reply | null {
  const { "content-length": size = 0, "transfer-encoding": coding } = headers;
  if (bodyMax > 0) return Number(size) > bodyMax ? bodyTooLarge(bodyMax) : null;
  return Number(size) > BODY_MAX || coding !== undefined ? problemReply(413, NO_BODY) : null;
}

export const NO_BODY = "Requests to this path must not have a body.";

export function bodyTooLarge(bodyMax: number): Reply {
  return problemReply(413, `The body has more than ${bodyMax} bytes.`);
}

function tooMany(text: string, waitSecs: number): Reply {
  const secs = Math.ceil(waitSecs);
  const reply = problemReply(429, `${text} Try again in ${secs} s.`);
  return { ...reply, headers: { "retry-after": String(secs) } };
}

/** A browser may have a client certificate, and would use it for any page. */
function refuseOrigin({ headers }: GuardedRequest, publicOrigin: string): Reply | null {
  const { origin, host } = headers;
  if (publicOrigin !== "" && origin === publicOrigin) return null;
  if (origin === undefined || origin === `https://${String(host)}`) return null;
  return problemReply(
    403,
    `Web pages from the origin ${JSON.stringify(origin)} may not use this API. If that is the address of the console, set node.apiAccess.publicUrl.`,
  );
}

function askForCredentials(knock: Knock, detail: string, { signInUrl }: AccessRules): Reply {
  const { document } = problemReply(401, detail, isBrowser(knock) ? [tokenAdvice()] : undefined);
  const problem: Problem = { ...(document as Problem), ...(signInUrl && { signInUrl }) };
  const headers = { "www-authenticate": challenge(knock) };
  return { ...jsonReply(problem, 401), media: PROBLEM_MEDIA, headers };
}

const isBrowser = ({ headers }: Knock): boolean => String(headers["accept"]).includes("text/html");

/** A person with a browser is asked for a password, which is the token; programs know what to do. */
function challenge(knock: Knock): string {
  if (isBrowser(knock)) return 'Basic realm="azimuth"';
  return `Bearer realm="azimuth"${knock.authorization === undefined ? "" : ', error="invalid_token"'}`;
}
