// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the BGP daemon in the state that was decided, and knows which state it really has.
 *
 * An order that was accepted is not yet a route, and a reload or a restart of the daemon undoes
 * orders. So a state is reported only after the daemon has shown it, and it is read again and again.
 */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import type { AnycastReport } from "../../state/documents/documents.ts";
import type { AgentLog } from "../../steering/agent/log.ts";
import type { Holding, Route } from "./daemon.ts";
import type { Decision } from "./decide.ts";

export interface Keeper {
  /** Whether all prefixes are announced or none; null if neither is known. */
  inForce(): boolean | null;
  /** Starts to bring a decision into force. Does nothing while the daemon is busy with another. */
  follow(decision: Decision): void;
  /** Resolves when the daemon is no longer busy. */
  idle(): Promise<void>;
  /** The present state, after the last one that was corrected since the last call. */
  takeReports(): readonly AnycastReport[];
}

interface State {
  readonly route: Route;
  readonly log: AgentLog;
  inForce: boolean | null;
  reason: string;
  /** Why the daemon does not follow the decision; "" if it does. */
  trouble: string;
  corrected: AnycastReport | null;
  polledAt: number;
  busy: Promise<void> | null;
}

/** A daemon carries out an order soon after it has confirmed it: how often and how long to wait. */
const CONFIRM_TRIES = 5;
const CONFIRM_PAUSE_MS = 100;

const UNKNOWN = "the state of the routes is not known yet";

export async function createKeeper(route: Route, log: AgentLog): Promise<Keeper> {
  const found = await route.read().catch(() => null);
  const s: State = {
    route,
    log,
    inForce: found === null || found === "some" ? null : found === "all",
    reason: "",
    trouble: "",
    corrected: null,
    polledAt: Number.NEGATIVE_INFINITY,
    busy: null,
  };
  return {
    inForce: () => s.inForce,
    follow(decision) {
      if (s.busy !== null) return;
      const now = performance.now();
      const isDue = decision.announced !== s.inForce || now - s.polledAt >= route.pollMs;
      if (!isDue) return accept(s, decision);
      s.polledAt = now;
      s.busy = enforce(s, decision).finally(() => {
        s.busy = null;
      });
    },
    idle: async () => void (await s.busy),
    takeReports() {
      const { inForce, reason, corrected } = s;
      s.corrected = null;
      const trouble = inForce === null ? s.trouble || UNKNOWN : "";
      const present = { announced: inForce === true, reason, trouble };
      return corrected === null ? [present] : [corrected, present];
    },
  };
}

async function enforce(s: State, decision: Decision): Promise<void> {
  const { announced } = decision;
  const wanted = announced ? "all" : "none";
  try {
    if (announced === s.inForce) {
      const found = await s.route.read();
      if (found === wanted) return accept(s, decision);
      if (found !== null) noteCorrection(s, announced);
    }
    await s.route.set(announced);
    await confirm(s.route, wanted);
    accept(s, decision);
  } catch (error) {
    const trouble = reasonOf(error);
    if (trouble !== s.trouble) s.log("error", trouble);
    s.trouble = trouble;
    s.inForce = null;
  }
}

function noteCorrection(s: State, announced: boolean): void {
  const reason = announced
    ? "the BGP daemon has dropped a route, as after a reload or a restart"
    : "the BGP daemon has announced a route without being told to";
  s.log("warn", `${reason}; the route is ${announced ? "announced" : "withdrawn"} again`);
  s.corrected = { announced: !announced, reason, trouble: "" };
  s.inForce = !announced;
  s.reason = reason;
}

/** Rejects unless the daemon shows this state, or cannot show any. */
async function confirm(route: Route, wanted: Holding): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    const found = await route.read();
    if (found === null || found === wanted) return;
    if (tries === CONFIRM_TRIES) break;
    await pause(CONFIRM_PAUSE_MS);
  }
  throw new Error(
    wanted === "all"
      ? "the BGP daemon accepted the command to announce, but has no route for at least one of node.anycast.prefixes"
      : "the BGP daemon accepted the command to withdraw, but still has a route",
  );
}

/** The decision is in force. */
function accept(s: State, { announced, reason }: Decision): void {
  if (s.trouble !== "") s.log("info", "the BGP daemon accepts commands again");
  if (announced !== s.inForce || reason !== s.reason) {
    s.log("info", `${announced ? "announced" : "withdrawn"}${reason === "" ? "" : `: ${reason}`}`);
  }
  s.inForce = announced;
  s.reason = reason;
  s.trouble = "";
}
