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
 *   T2  A caller that is limited by rights passes only to routes that declare that they check them.
 *       So a new route is closed to it by default.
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
  findRequestToken,
  identifyCaller,
  isBearer,
  type Proof,
} from "./access.ts";
import type { Refusal } from "./app-options.ts";
import {
  type GuardedRequest,
  isLoopbackAddress,
  refuseForeignPage,
  refuseMisdirected,
} from "./guard.ts";
import { createPace } from "./pace.ts";
import { tokenAdvice } from "./sign-in.ts";

export interface GateOptions {
  /** The listener's own address. */
  readonly address: string;
  readonly socketPath: string | null;
  readonly credentials: Credentials;
  /** The limit for each remote address. */
  readonly requestsPerSecond: () => number;
  /** Whether routes of this kind need no credentials. */
  readonly isOpen?: (what: OpenKind) => boolean;
  readonly rules?: () => AccessRules;
}

/** A request that asks for admission, with the needs of its route. */
export interface GateRequest extends GuardedRequest, Proof {
  readonly peer: string;
  /** The role that the route needs; null if there is no route at this path. */
  readonly role: Role | null;
  /** Octets of a body that the route takes; 0 if it has none. */
  readonly bodyMax?: number;
  /** Set for a route that the operator may open to all. */
  readonly openAs?: OpenKind | undefined;
  /** The rights that the route checks; absent if it checks none. */
  readonly rights?: RouteRow["rights"];
  /** Advice for a caller without that role; "" for none. */
  readonly otherwise?: string;
}

export interface Refused {
  readonly why: Refusal;
  readonly reply: Reply;
  /** Set if the caller was refused for lack of rights, for the audit log. */
  readonly caller?: Caller;
}

export type Gate = (request: GateRequest) => Caller | Refused;

/** Octets of a body that are tolerated on a route that takes none. */
export const BODY_MAX = 1024;
/**
 * Wrong tokens that are allowed at once, and the seconds until one more is. So a scraper with a
 * misspelt token is not locked out.
 */
const GUESSES = { atOnce: 10, secs: 6 } as const;
/** Characters of a token that is too long to be guessed: 80 bits in hexadecimal. */
const LONG_TOKEN = 20;

export function createGate(options: GateOptions): Gate {
  const { address, socketPath, credentials, requestsPerSecond, isOpen = () => false } = options;
  const isLocal = isLoopbackAddress(address);
  // Token buckets by client network. `wait` returns the seconds until a request is allowed, and
  // `take` uses one up.
  const requests = createPace({ rate: requestsPerSecond, size: () => 2 * requestsPerSecond() });
  const guesses = createPace({ rate: () => 1 / GUESSES.secs, size: () => GUESSES.atOnce });
  const listener: Listener = { credentials, isLocal, isOpen, guesses };

  // A listener on loopback refuses web pages of other origins, and requests that are meant for
  // another server.
  const refuseLocalOrigin = (request: GateRequest, { publicOrigin }: AccessRules): Reply | null =>
    refuseForeignPage(request, address, publicOrigin) ?? refuseMisdirected(request, socketPath);

  return (request) => {
    const { peer } = request;
    const rules = options.rules?.() ?? DEFAULT_RULES;
    if (!isLocal) {
      const wait = requests.wait(peer);
      if (wait > 0) return refuse("rate", tooManyReply("Too many requests.", wait));
      requests.take(peer);
    }

    const wrongOrigin = isLocal
      ? refuseLocalOrigin(request, rules)
      : refuseOrigin(request, rules.publicOrigin);
    if (wrongOrigin !== null) return refuse("origin", wrongOrigin);

    const tooLarge = refuseBody(request);
    if (tooLarge !== null) return refuse("body", tooLarge);

    return admitCaller(listener, request, rules);
  };
}

interface Listener {
  readonly credentials: Credentials;
  readonly isLocal: boolean;
  readonly isOpen: (what: OpenKind) => boolean;
  /** The limit on wrong tokens. */
  readonly guesses: ReturnType<typeof createPace>;
}

/** Identifies the caller, limits wrong tokens (T1), and then authorizes the request. */
function admitCaller(
  { credentials, isLocal, isOpen, guesses }: Listener,
  request: GateRequest,
  rules: AccessRules,
): Caller | Refused {
  const { peer } = request;
  const signedIn = credentials.ofSession?.(request);
  const proof = signedIn ? { ...request, signedIn } : request;
  // A result with `role` is a caller. One without it says why the client has none.
  const caller = identifyCaller(proof, credentials, isLocal ? rules : null);
  const hasToken = (request.authorization ?? request.apiKey) !== undefined;
  const isPublic = request.openAs !== undefined && isOpen(request.openAs);

  // A network that has sent too many wrong tokens must wait, unless this token is valid and long
  // (T1).
  if (!isLocal && hasToken) {
    const wait = guesses.wait(peer);
    const isLongValidToken =
      "role" in caller && (findRequestToken(request, credentials) ?? "").length >= LONG_TOKEN;
    if (wait > 0 && !isLongValidToken)
      return refuse("token", tooManyReply("Too many wrong tokens.", wait));
  }

  if (!("role" in caller)) {
    if (caller.isGuess) guesses.take(peer);
    // An open route refuses a wrong token. But a local proxy may send a password of its own with
    // each request, and a browser one that has been revoked.
    const isProxyPassword = isLocal && !isBearer(request) && request.apiKey === undefined;
    const mayIgnoreToken = isProxyPassword || request.openAs === "sign-in";
    if (isPublic && (!hasToken || mayIgnoreToken)) return ANONYMOUS_CALLER;
    const reply = askForCredentials(request, caller.detail, rules);
    return refuse(caller.isGuess ? "token" : "credentials", reply);
  }

  return authorize(request, caller, isPublic);
}

/** Checks the rights and the role of an identified caller. `isPublic`: the route is open to all. */
function authorize(request: GateRequest, caller: Caller, isPublic: boolean): Caller | Refused {
  // A route that checks no rights is closed to a caller that is limited by them (T2).
  if (caller.rights !== undefined && request.role !== null && request.rights === undefined) {
    const detail = `The ${caller.name} is limited to zones, and may not use this route.`;
    return isPublic ? ANONYMOUS_CALLER : { ...refuse("rights", problemReply(403, detail)), caller };
  }

  if (request.role === null || includesRole(caller.role, request.role)) return caller;

  const who = caller.name === "" ? "requests without a token have" : `${caller.name} has`;
  const detail = `This needs the role ${request.role}, but ${who} the role ${caller.role}.`;
  return refuse("role", problemReply(403, `${detail} ${request.otherwise ?? ""}`.trim()));
}

const refuse = (why: Refusal, reply: Reply): Refused => ({ why, reply });

/** A chunked body has no declared length, so its reader counts the bytes. */
function refuseBody({ headers, bodyMax = 0 }: GateRequest): Reply | null {
  const { "content-length": size = 0, "transfer-encoding": coding } = headers;
  if (bodyMax > 0) return Number(size) > bodyMax ? bodyTooLarge(bodyMax) : null;
  return Number(size) > BODY_MAX || coding !== undefined ? problemReply(413, NO_BODY) : null;
}

export const NO_BODY = "Requests to this path must not have a body.";

export function bodyTooLarge(bodyMax: number): Reply {
  return problemReply(413, `The body has more than ${bodyMax} bytes.`);
}

function tooManyReply(text: string, waitSecs: number): Reply {
  const secs = Math.ceil(waitSecs);
  const reply = problemReply(429, `${text} Try again in ${secs} s.`);
  return { ...reply, headers: { "retry-after": String(secs) } };
}

/**
 * Refuses requests from web pages of other origins. A browser may have a client certificate, and
 * would use it for any page.
 */
function refuseOrigin({ headers }: GuardedRequest, publicOrigin: string): Reply | null {
  const { origin, host } = headers;
  if (publicOrigin !== "" && origin === publicOrigin) return null;
  if (origin === undefined || origin === `https://${String(host)}`) return null;
  return problemReply(
    403,
    `Web pages from the origin ${JSON.stringify(origin)} may not use this API. If that is the address of the console, set node.apiAccess.publicUrl.`,
  );
}

function askForCredentials(
  request: GateRequest,
  detail: string,
  { signInUrl }: AccessRules,
): Reply {
  const { document } = problemReply(401, detail, isBrowser(request) ? [tokenAdvice()] : undefined);
  const problem: Problem = { ...(document as Problem), ...(signInUrl && { signInUrl }) };
  const headers = { "www-authenticate": buildChallenge(request) };
  return { ...jsonReply(problem, 401), media: PROBLEM_MEDIA, headers };
}

const isBrowser = ({ headers }: GateRequest): boolean =>
  String(headers["accept"]).includes("text/html");

/**
 * A browser gets a Basic challenge, so that it prompts for the token as a password. Other clients
 * get a Bearer challenge.
 */
function buildChallenge(request: GateRequest): string {
  if (isBrowser(request)) return 'Basic realm="azimuth"';
  return `Bearer realm="azimuth"${request.authorization === undefined ? "" : ', error="invalid_token"'}`;
}
