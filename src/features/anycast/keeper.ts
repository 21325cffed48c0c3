// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the BGP daemon in the state that was decided, and knows which state it really has.
 *
 * A command that the daemon accepted may not result in a route, and a reload or a restart of the
 * daemon undoes commands. So a state is reported only after it was read back from the daemon, and
 * it is polled.
 */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import type { AnycastReport } from "../../state/documents/documents.ts";
import type { AgentLog } from "../../steering/agent/log.ts";
import type { Holding, Route } from "./daemon.ts";
import type { Decision } from "./decide.ts";

export interface Keeper {
  /** True if all prefixes are announced, false if none is, and null if neither is known. */
  inForce(): boolean | null;
  /** Starts to apply a decision. Does nothing while an earlier one is still being applied. */
  follow(decision: Decision): void;
  /** Resolves when the daemon is no longer busy. */
  idle(): Promise<void>;
  /**
   * Returns the current state. If the daemon had to be corrected since the last call, its last
   * wrong state comes first.
   */
  takeReports(): readonly AnycastReport[];
}

interface State {
  readonly route: Route;
  readonly log: AgentLog;
  /** Whether the daemon announces the prefixes; null if that is unknown, or true of only some. */
  inForce: boolean | null;
  /** The reason for `inForce`. */
  reason: string;
  /** Why the daemon does not follow the decision; "" if it does. */
  trouble: string;
  /** The wrong state that the daemon was last found in, until it is reported. */
  corrected: AnycastReport | null;
  polledAt: number;
  /** The running `enforceDecision`; null if there is none. */
  busy: Promise<void> | null;
}

/**
 * A daemon carries out a command shortly after it has accepted it. These are the number of checks,
 * and the pause between them.
 */
const CONFIRM_TRIES = 5;
const CONFIRM_PAUSE_MS = 100;

const UNKNOWN = "the state of the routes is not known yet";

export async function createKeeper(route: Route, log: AgentLog): Promise<Keeper> {
  // How many prefixes the daemon announces: all, some or none. Null if it cannot show that.
  const holding = await route.read().catch(() => null);
  const state: State = {
    route,
    log,
    inForce: holding === null || holding === "some" ? null : holding === "all",
    reason: "",
    trouble: "",
    corrected: null,
    polledAt: Number.NEGATIVE_INFINITY,
    busy: null,
  };

  return {
    inForce: () => state.inForce,
    follow(decision) {
      if (state.busy !== null) return;

      const now = performance.now();
      const isDue = decision.announced !== state.inForce || now - state.polledAt >= route.pollMs;
      if (!isDue) return markInForce(state, decision);

      state.polledAt = now;
      state.busy = enforceDecision(state, decision).finally(() => {
        state.busy = null;
      });
    },
    idle: async () => void (await state.busy),
    takeReports() {
      const { inForce, reason, corrected } = state;
      state.corrected = null;
      const trouble = inForce === null ? state.trouble || UNKNOWN : "";
      const present = { announced: inForce === true, reason, trouble };
      return corrected === null ? [present] : [corrected, present];
    },
  };
}

/**
 * Reads the daemon's state, and changes it if it differs from the decision. A failure makes the
 * state unknown.
 */
async function enforceDecision(state: State, decision: Decision): Promise<void> {
  const { announced } = decision;
  const wanted = announced ? "all" : "none";
  try {
    // The decision has not changed, so this is a poll. A daemon that cannot show its state (null)
    // gets the command again, which does not count as a correction.
    if (announced === state.inForce) {
      const holding = await state.route.read();
      if (holding === wanted) return markInForce(state, decision);
      if (holding !== null) noteCorrection(state, announced);
    }

    await state.route.set(announced);
    await waitForHolding(state.route, wanted);
    markInForce(state, decision);
  } catch (error) {
    const trouble = reasonOf(error);
    if (trouble !== state.trouble) state.log("error", trouble);
    state.trouble = trouble;
    state.inForce = null;
  }
}

function noteCorrection(state: State, announced: boolean): void {
  const reason = announced
    ? "the BGP daemon has dropped a route, as after a reload or a restart"
    : "the BGP daemon has announced a route without being told to";

  state.log("warn", `${reason}; the route is ${announced ? "announced" : "withdrawn"} again`);
  state.corrected = { announced: !announced, reason, trouble: "" };
  state.inForce = !announced;
  state.reason = reason;
}

/** Rejects unless the daemon shows this state, or cannot show any. */
async function waitForHolding(route: Route, wanted: Holding): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    const holding = await route.read();
    if (holding === null || holding === wanted) return;
    if (tries === CONFIRM_TRIES) break;
    await pause(CONFIRM_PAUSE_MS);
  }

  throw new Error(
    wanted === "all"
      ? "the BGP daemon accepted the command to announce, but has no route for at least one of node.anycast.prefixes"
      : "the BGP daemon accepted the command to withdraw, but still has a route",
  );
}

/** Records that the daemon follows the decision, and logs any change. */
function markInForce(state: State, { announced, reason }: Decision): void {
  if (state.trouble !== "") state.log("info", "the BGP daemon accepts commands again");
  if (announced !== state.inForce || reason !== state.reason) {
    state.log(
      "info",
      `${announced ? "announced" : "withdrawn"}${reason === "" ? "" : `: ${reason}`}`,
    );
  }

  state.inForce = announced;
  state.reason = reason;
  state.trouble = "";
}
