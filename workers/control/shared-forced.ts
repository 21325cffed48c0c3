// SPDX-License-Identifier: Apache-2.0
/**
 * Forced states of a cluster: a command on one server applies to all.
 *
 * It first takes effect on this server, as without a cluster (D1 of forced-states.ts). Then the
 * cluster agrees on it, and every server gets the complete list.
 *
 * Invariants
 *   F1  Without a majority a command applies to this server only, and the reply reports that. If it
 *       is repeated later, it applies to all servers.
 *   F2  Only a majority can end a common state: a part of a split network may take endpoints out of
 *       service, but must not bring back what the others keep out. `force up` does that for one
 *       server.
 *   F3  If a subject has a state of this server and a common one, the later one applies.
 *   F4  A server that follows a cluster decides for itself alone, as in F1 and F2, and names the
 *       servers that decide for all.
 */
import type { ForcedReply, ForcedWish } from "../../src/control/documents.ts";
import { expireForced, SERVER, subjectText } from "../../src/control/forced.ts";
import type { ControlCore } from "../../src/control/state.ts";
import type { SharedForced } from "../../src/fleet/changes.ts";
import type { FleetDocument, FleetQuestion, FleetReply } from "../../src/fleet/documents.ts";
import type { ForcedState } from "../../src/health/verdict.ts";
import type { ForcedService } from "./forced-states.ts";

export interface SharedForcedService {
  order(wish: ForcedWish): ForcedReply | Promise<ForcedReply>;
  /** The cluster has agreed on this list. */
  agreed(list: readonly SharedForced[]): void;
}

export interface SharedForcedOptions {
  readonly core: Pick<ControlCore, "forced">;
  readonly forced: Pick<ForcedService, "order" | "replace">;
  /** Null without a cluster. */
  readonly ask: ((question: FleetQuestion) => Promise<FleetReply>) | null;
  /** Of this server. */
  readonly name: string;
  /** Servers of the cluster that this one only follows; none if it belongs to the cluster. */
  readonly follows?: readonly string[];
  readonly unixNow?: () => number;
}

export function createSharedForced(options: SharedForcedOptions): SharedForcedService {
  const { core, forced, ask, name, unixNow = Date.now } = options;
  return {
    order(wish) {
      if (ask === null || wish.dryRun || wish.action === "resume") return forced.order(wish);
      return orderShared(options, ask, wish);
    },
    agreed(list) {
      const rows = list.map(({ state }) => ({ ...(state as ForcedState), shared: true as const }));
      const next = mergeForced(core.forced, expireForced(rows, unixNow()));
      if (JSON.stringify(next) !== JSON.stringify(core.forced)) {
        forced.replace(next, `ended on another server than ${name}`);
      }
    },
  };
}

/** F3: what this server alone has, beside what all have. */
function mergeForced(
  before: readonly ForcedState[],
  agreed: readonly ForcedState[],
): readonly ForcedState[] {
  const shared = new Map(agreed.map((one) => [subjectText(one), one]));
  const own = before.filter((one) => {
    const other = shared.get(subjectText(one));
    return one.shared !== true && (other === undefined || (other.since ?? 0) < (one.since ?? 0));
  });
  const taken = new Set(own.map(subjectText));
  return [...own, ...agreed.filter((one) => !taken.has(subjectText(one)))];
}

async function orderShared(
  { core, forced, name, follows = [] }: SharedForcedOptions,
  ask: (question: FleetQuestion) => Promise<FleetReply>,
  wish: ForcedWish,
): Promise<ForcedReply> {
  const before = core.forced;
  if (wish.action === "undrain" || wish.action === "auto") {
    const planned = forced.order({ ...wish, dryRun: true });
    if ("refusal" in planned) return planned;
    const isOfAll = (one: ForcedState): boolean =>
      one.shared === true && isMeant(one, planned.result.subject);
    const isShared = before.some(isOfAll);
    if (isShared && follows.length > 0) return refuseEnd(`end it on ${follows.join(" or ")}`);
    const trouble = isShared ? await troubleOf(ask) : "";
    if (trouble !== "") return refuseEnd(`they cannot agree on its end: ${trouble}`);
  }
  const reply = forced.order(wish);
  if ("refusal" in reply || core.forced === before) return reply;
  const { subject } = reply.result;
  // Its anycast address is withdrawn here, and goes on elsewhere.
  if (subject === SERVER.id) return reply;
  const state = core.forced.find((one) => subjectText(one) === subject) ?? null;
  const wasShared = before.some((one) => one.shared === true && isMeant(one, subject));
  if (state === null && !wasShared) return reply;
  const countsHere = (warning: string): ForcedReply => {
    const warnings = [...reply.result.warnings, `this counts on ${name} alone, because ${warning}`];
    return { result: { ...reply.result, warnings, shared: false } };
  };
  if (follows.length > 0) {
    const there = follows.join(" or ");
    return countsHere(`it only follows the cluster. For all servers run the command on ${there}`);
  }
  const all = subject === "all";
  const said = await ask({ kind: "forced", subject: all ? null : subject, state });
  if (said.kind === "answer") return { result: { ...reply.result, shared: true } };
  if (state === null) {
    forced.replace(before, "the cluster has not agreed");
    return refuseEnd(`they cannot agree on its end: ${said.detail}`);
  }
  return countsHere(`${said.detail}. Repeat the command later for all servers`);
}

const isMeant = (one: ForcedState, subject: string): boolean =>
  subject === "all" || subjectText(one) === subject;

async function troubleOf(ask: (question: FleetQuestion) => Promise<FleetReply>): Promise<string> {
  const said = await ask({ kind: "fleet" });
  return said.kind === "answer" ? (said.value as FleetDocument).trouble : said.detail;
}

/** F2, F4. */
function refuseEnd(why: string): ForcedReply {
  const refusal = `all servers of the cluster have this state: ${why}. For this server alone, use \`azimuth force up\``;
  return { refusal, reasons: [], unknown: false };
}
