// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the standing of all signed zones for warnings and metrics, and records its changes as transitions.
 * A zone is looked at when something of it has changed, or when its signatures pass a limit.
 */

import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import { isKeyState } from "../../serving/sign/key-state.ts";
import { describe } from "../../serving/sign/key-status.ts";
import { type Standing, standingOf, type ZoneFacts } from "./standing.ts";

export interface Watch {
  /** Zones that are signed, or are to be. */
  readonly zones: ReadonlyMap<string, Standing>;
  /** Those of them with a bad condition, or without their option. */
  readonly troubled: ReadonlyMap<string, Standing>;
  /** Those of `zones`, and those that are not looked at yet. */
  apexes(): ReadonlySet<string>;
  /** How often a zone has begun to fail, or fails for another cause. */
  failures(): number;
  changed(apexes: Iterable<string>): void;
  /** Looks at changed zones, for a few milliseconds at most. */
  update(): void;
}

export interface WatchOptions {
  /** Null for a zone that has nothing to do with signing. */
  readonly factsOf: (apex: string) => ZoneFacts | null;
  readonly nowSecs: () => number;
  readonly transitions: Pick<TransitionRing, "record">;
}

/** Zones of one update. */
const UPDATE_MAX = 1000;

export function createWatch({ factsOf, nowSecs, transitions }: WatchOptions): Watch {
  const zones = new Map<string, Standing>();
  const troubled = new Map<string, Standing>();
  const dirty = new Set<string>();
  let worseAt = Infinity;
  let failures = 0;
  const startedAt = Math.floor(nowSecs());
  /** Keys are made before the first look, and may need the operator by then. */
  const isNews = ({ state }: ZoneFacts, { condition, hasAction }: Standing): boolean =>
    condition !== "ok" || (hasAction && isKeyState(state) && state.since >= startedAt);

  const look = (apex: string, now: number): void => {
    const [known, before] = [factsOf(apex), zones.get(apex)];
    troubled.delete(apex);
    if (known === null) return void zones.delete(apex);
    const standing = standingOf(known, now);
    zones.set(apex, standing);
    if (standing.condition !== "ok" || standing.lacksOption) troubled.set(apex, standing);
    const isFailing = known.fault !== null || known.obstacle?.kind === "failed";
    if (isFailing && standing.cause !== before?.cause) failures += 1;
    worseAt = Math.min(worseAt, standing.worseAt);
    const [from, to] = [before === undefined ? "unknown" : wordOf(before), wordOf(standing)];
    if (from === to || (before === undefined && !isNews(known, standing))) return;
    const reason = standing.problem || stepText(known, now);
    transitions.record({ atMs: Date.now(), kind: "dnssec", subject: apex, from, to, reason });
  };

  return {
    zones,
    troubled,
    apexes: () => new Set([...zones.keys(), ...dirty]),
    failures: () => failures,
    changed(apexes) {
      for (const apex of apexes) dirty.add(apex);
    },
    update() {
      const now = nowSecs();
      if (now > worseAt) {
        worseAt = Infinity;
        for (const [apex, one] of zones) {
          if (now > one.worseAt) dirty.add(apex);
          else worseAt = Math.min(worseAt, one.worseAt);
        }
      }
      for (const apex of dirty.values().take(UPDATE_MAX)) {
        dirty.delete(apex);
        look(apex, now);
      }
    },
  };
}

const wordOf = ({ phase, condition }: Standing): string => (condition === "ok" ? phase : condition);

function stepText({ state }: ZoneFacts, nowSecs: number): string {
  if (!isKeyState(state)) return "";
  const { action, next } = describe(state, nowSecs);
  return action ?? next;
}
