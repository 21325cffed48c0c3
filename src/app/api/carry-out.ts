// SPDX-License-Identifier: Apache-2.0
/** Handles one request, over any protocol, and logs what it changed. */

import { nameWithFollower } from "../../base/common/follower-text.ts";
import { handleIf } from "../../runtime/http/condition.ts";
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import { refuseManage, refuseRead } from "../../runtime/http/rights.ts";
import { REPORTS, type RouteRequest, type RouteRow } from "../../runtime/http/route.ts";
import type { ControlView } from "../../runtime/http/view.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import { type Caller, type Credentials, tokenIn } from "./access.ts";
import { auditEntry, readClaimedUser } from "./audit.ts";
import { whyTooComplex } from "./body.ts";
import { replyToRefusal } from "./request-budget.ts";

export interface Recorder {
  readonly view: ControlView;
  readonly log: ApiLog;
  /** Gets every change, and those that a route has refused. */
  readonly onChange?: (entry: AuditDocument) => void;
}

export interface Ask extends Omit<RouteRequest, "caller" | "role" | "rights" | "session"> {
  readonly query: Readonly<Record<string, unknown>>;
  readonly caller: Caller;
  /** What the client calls its user; undefined without a word of it. */
  readonly user: string | undefined;
  /** The follower that has passed the request on, as its certificate names it. */
  readonly follower?: string;
  /** The budget of memory has refused the request before its body was read. */
  readonly refusal?: Reply;
}

/**
 * Calls `then` with the reply, at once if the route does not wait for anything: that is most of them, and
 * some are asked thousands of times a second. `failed` gets what the route or `then` throws.
 */
export function carryOut(
  row: RouteRow,
  recorder: Recorder,
  ask: Ask,
  then: (reply: Reply) => void,
  failed: (error: unknown) => void,
): void {
  try {
    const tooComplex = ask.body === undefined ? null : whyTooComplex(ask.body);
    if (tooComplex !== null) {
      then(problemReply(413, tooComplex));
      return;
    }
    const reply = row.method === "GET" ? handle(row, recorder, ask) : change(row, recorder, ask);
    if (reply instanceof Promise) reply.then(then).catch(failed);
    else then(reply);
  } catch (error) {
    failed(error);
  }
}

export interface Passer extends Recorder {
  readonly access?: Credentials | null;
  /** Of a follower: gives the reply of its cluster; null if there is none. */
  readonly passOn?: (row: RouteRow, ask: Ask, token: string) => Promise<Reply | null>;
}

/** As `carryOut`, unless a follower can pass the request on with the token in its `headers`. */
export function passOnOrCarryOut(
  row: RouteRow,
  passer: Passer,
  ask: Ask,
  headers: Readonly<Record<string, unknown>>,
  then: (reply: Reply) => void,
  failed: (error: unknown) => void,
): void {
  const { access, passOn } = passer;
  const here = (): void => carryOut(row, passer, ask, then, failed);
  const token = row.isPassedOn && passOn && access && knownToken(headers, access);
  if (!token) here();
  else
    passOn(row, ask, token)
      .then((passed) => (passed ? then(passed) : here()))
      .catch(failed);
}

/** Anything else may be the password of a proxy. */
function knownToken(headers: Readonly<Record<string, unknown>>, access: Credentials) {
  const [authorization, apiKey] = ["authorization", "x-api-key"].map((one) =>
    headers[one]?.toString(),
  );
  const token = tokenIn({ authorization, apiKey, tls: null }, access);
  return token !== undefined && access.ofToken(token) !== null ? token : undefined;
}

function handle(row: RouteRow, { view }: Recorder, ask: Ask): Reply | Promise<Reply> {
  const { name, role, rights, session } = ask.caller;
  const user = row.method === "GET" ? undefined : readClaimedUser(ask);
  const caller = nameWithFollower(name, ask.follower);
  const asked = { ...ask, caller, user, role, rights, session };
  const refusal = refuseCaller(row, ask.caller, ask.params) ?? ask.refusal;
  if (refusal !== undefined) return refusal;

  try {
    const reply = handleIf(row, view, asked);
    return reply instanceof Promise ? reply.catch(replyToRefusal) : reply;
  } catch (error) {
    return replyToRefusal(error);
  }
}

/** The refusal of a caller that lacks the route's right in the zone of its path. Null if it has it. */
export function refuseCaller(
  row: RouteRow,
  { name, rights }: Caller,
  params: Ask["params"],
): Reply | null {
  const refuse = { read: refuseRead, manage: refuseManage, own: null }[row.rights ?? "own"];
  return refuse?.({ caller: name, rights }, params["zone"] ?? "") ?? null;
}

async function change(row: RouteRow, recorder: Recorder, ask: Ask): Promise<Reply> {
  const { log, onChange } = recorder;
  const at = new Date();
  const outcome = await handle(row, recorder, ask);
  if (outcome.isRoutine) return outcome;
  if (!REPORTS.has(row.id)) log.info({ operation: row.id, status: outcome.status }, "API request");
  const entry = auditEntry({ ...ask, row, operation: row.id }, outcome, at);
  if (entry !== null) onChange?.(entry);
  return outcome;
}

/** What the API logs; a pino logger is one. */
export interface ApiLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}
