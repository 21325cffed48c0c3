// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the handler of one API request, for REST and gRPC alike, and logs and audits what it
 * changed. On a follower it can first pass the request on to the cluster.
 */

import { nameWithFollower } from "../../base/common/follower-text.ts";
import { handleConditionalRequest } from "../../runtime/http/condition.ts";
import { PAGE_NEED } from "../../runtime/http/paging.ts";
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import { refuseManage, refuseRead } from "../../runtime/http/rights.ts";
import { REPORTS, type RouteRequest, type RouteRow } from "../../runtime/http/route.ts";
import type { ControlView } from "../../runtime/http/view.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import { ANONYMOUS_CALLER, type Caller, type Credentials, findRequestToken } from "./access.ts";
import { buildAuditEntry, readClaimedUser } from "./audit.ts";
import { whyTooComplex } from "./body.ts";
import { replyToRefusal } from "./request-budget.ts";

/** The state that handlers use, and the places where their changes are recorded. */
export interface Recorder {
  readonly view: ControlView;
  readonly log: ApiLog;
  /** Gets every change, and those that a route has refused. */
  readonly onChange?: (entry: AuditDocument) => void;
}

/** One API request, independent of its protocol. */
export interface ApiRequest
  extends Omit<RouteRequest, "caller" | "role" | "rights" | "session" | "tokenHash"> {
  readonly query: Readonly<Record<string, unknown>>;
  readonly caller: Caller;
  /** The user name that the client claims; undefined if it gives none. */
  readonly user: string | undefined;
  /** The follower that has passed the request on, as its certificate names it. */
  readonly follower?: string;
  /** Set if the memory budget refused the request before its body was read. */
  readonly refusal?: Reply | undefined;
}

/**
 * Runs a request and calls `onReply`. It uses callbacks so that a synchronous route is answered at
 * once: most routes are, and some are requested thousands of times a second. `onFailure` gets what
 * the route or `onReply` throws.
 */
export function carryOut(
  row: RouteRow,
  recorder: Recorder,
  request: ApiRequest,
  onReply: (reply: Reply) => void,
  onFailure: (error: unknown) => void,
): void {
  try {
    const tooComplex = request.body === undefined ? null : whyTooComplex(request.body);
    if (tooComplex !== null) {
      onReply(problemReply(413, tooComplex));
      return;
    }

    const reply =
      row.method === "GET"
        ? runHandler(row, recorder, request)
        : runAndAuditChange(row, recorder, request);
    if (reply instanceof Promise) reply.then(onReply).catch(onFailure);
    else onReply(reply);
  } catch (error) {
    onFailure(error);
  }
}

/** A recorder that may also pass requests on from a follower to its cluster. */
export interface Passer extends Recorder {
  readonly access?: Credentials | null;
  /**
   * Set on a follower: passes a request to its cluster, and returns the reply, or null if there is
   * none.
   */
  readonly passOn?: (row: RouteRow, request: ApiRequest, token: string) => Promise<Reply | null>;
}

/**
 * Works as `carryOut`. But a follower passes the request on to its cluster if the route allows
 * that, and `headers` has a valid token. If no reply comes back, it runs the request itself.
 */
export function passOnOrCarryOut(
  row: RouteRow,
  passer: Passer,
  request: ApiRequest,
  headers: Readonly<Record<string, unknown>>,
  onReply: (reply: Reply) => void,
  onFailure: (error: unknown) => void,
): void {
  const { access, passOn } = passer;
  const runLocally = (): void => carryOut(row, passer, request, onReply, onFailure);
  const token = row.isPassedOn && passOn && access && findValidToken(headers, access);
  if (!token) runLocally();
  else
    passOn(row, request, token)
      .then((passed) => (passed ? onReply(passed) : runLocally()))
      .catch(onFailure);
}

/**
 * Returns the request's token only if it is valid here. Anything else may be the password of a
 * proxy, and is not passed on. Nor is the secret of a session, which only this server knows.
 */
function findValidToken(headers: Readonly<Record<string, unknown>>, access: Credentials) {
  const [authorization, apiKey] = ["authorization", "x-api-key"].map((name) =>
    headers[name]?.toString(),
  );
  const token = findRequestToken({ authorization, apiKey, tls: null }, access);
  const caller = token === undefined ? null : access.ofToken(token);
  return caller !== null && caller.session === undefined ? token : undefined;
}

/**
 * Checks the caller's rights, and runs the handler under the conditions of If-Match and
 * If-None-Match. A thrown refusal of the memory budget becomes a reply.
 */
function runHandler(
  row: RouteRow,
  { view }: Recorder,
  request: ApiRequest,
): Reply | Promise<Reply> {
  const routeRequest = toRouteRequest(row, request);
  const refusal = refuseCaller(row, request.caller, request.params) ?? request.refusal;
  if (refusal !== undefined) return refusal;

  try {
    const handle = () => handleConditionalRequest(row, view, routeRequest);
    const reply = reserveForReading(row, request)?.then(handle) ?? handle();
    return reply instanceof Promise ? reply.catch(replyToRefusal) : reply;
  } catch (error) {
    return replyToRefusal(error);
  }
}

/** Lacks no field, not even an optional one. */
type WholeRouteRequest = RouteRequest & Record<keyof RouteRequest, unknown>;

/** Each field is named, because V8 is slow to add fields to a spread object. */
function toRouteRequest(row: RouteRow, request: ApiRequest): WholeRouteRequest {
  const { name, role, rights, session, tokenHash } = request.caller;
  return {
    query: request.query,
    params: request.params,
    accept: request.accept,
    peer: request.peer,
    caller: nameWithFollower(name, request.follower),
    user: row.method === "GET" ? undefined : readClaimedUser(request),
    session,
    tokenHash,
    role,
    rights,
    ifMatch: request.ifMatch,
    ifNoneMatch: request.ifNoneMatch,
    isGone: request.isGone,
    memory: request.memory,
    body: request.body,
    upload: request.upload,
  };
}

/**
 * Makes a reading wait while the replies of its route hold too much memory. A page is counted in
 * advance, because many may be built at the same time.
 */
function reserveForReading(row: RouteRow, { memory }: ApiRequest): Promise<void> | null {
  if (row.method !== "GET" || memory === undefined) return null;
  return memory.reserve("cursor" in row.query.shape ? PAGE_NEED : 0);
}

/**
 * Returns a refusal if the caller lacks the right that the route needs in the zone of its path, and
 * otherwise null.
 */
export function refuseCaller(
  row: RouteRow,
  { name, rights }: Caller,
  params: ApiRequest["params"],
): Reply | null {
  // With "own", the handler checks the rights itself.
  if (row.rights === undefined || row.rights === "own") return null;
  const refuse = row.rights === "read" ? refuseRead : refuseManage;
  return refuse({ caller: name, rights }, params["zone"] ?? "");
}

async function runAndAuditChange(
  row: RouteRow,
  recorder: Recorder,
  request: ApiRequest,
): Promise<Reply> {
  const { log, onChange } = recorder;
  const at = new Date();
  const outcome = await runHandler(row, recorder, request);
  // A routine request is frequent and has changed nothing, so it is neither logged nor audited.
  if (outcome.isRoutine) return outcome;
  // Strangers must not be able to fill the logs.
  if (request.caller === ANONYMOUS_CALLER && outcome.status >= 400) return outcome;

  // REPORTS are periodic reports, such as those of load, which would flood the log.
  if (!REPORTS.has(row.id)) log.info({ operation: row.id, status: outcome.status }, "API request");
  const entry = buildAuditEntry({ ...request, row, operation: row.id }, outcome, at);
  if (entry !== null) onChange?.(entry);
  return outcome;
}

/** The logger of the API. A pino logger fits. */
export interface ApiLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}
