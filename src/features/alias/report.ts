// SPDX-License-Identifier: Apache-2.0
/** The targets of ALIAS records for the operator: status of a zone, warnings, transitions and metrics. */

import { aliasOf } from "../../base/common/alias-id.ts";
import type { Aliases } from "../../reconciler/jobs/aliases.ts";
import type { Host, Service } from "../../reconciler/service-host/service.ts";
import type { Ranked } from "../../runtime/http/ranked.ts";
import { family } from "../../runtime/telemetry/metrics.ts";
import type { Resolved } from "../../serving/alias/resolve.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";

type AliasStatus = NonNullable<ZoneStatus["aliases"]>[number];
type State = Resolved["state"];

export interface Report
  extends Required<
    Pick<Service, "metrics" | "warnings" | "symptoms" | "zonePart" | "zoneTrouble">
  > {
  noteChanges(): void;
  /** Those that no zone of this server answers. */
  targets(): readonly Ranked<AliasStatus>[];
}

/** From good to bad. */
const STATES: readonly State[] = ["ok", "waiting", "stale", "failed"];
/** A dead resolver concerns thousands of targets at once. */
const NAMED_MAX = 5;
const TRANSITIONS_MAX = 20;

export function createReport(
  { transitions }: Pick<Host, "transitions">,
  aliases: Pick<Aliases, "resolved" | "zones">,
): Report {
  let seen = aliases.resolved();
  let targets = worstByTarget(seen);
  const noteChanges = (): void => {
    if (seen === aliases.resolved()) return;
    const before = targets;
    seen = aliases.resolved();
    targets = worstByTarget(seen);
    const changes = targets.entries().flatMap(([target, { state: to, notes }]) => {
      const from = before.get(target)?.state ?? "waiting";
      if (from === to || (from === "waiting" && to === "ok")) return [];
      return [
        { subject: `ALIAS ${target}`, from, to, reason: notes[0] ?? "the target is resolved" },
      ];
    });
    for (const change of changes.take(TRANSITIONS_MAX)) {
      transitions.record({ atMs: Date.now(), kind: "server", ...change });
    }
  };
  const inState = (state: State) => [...targets].filter(([, one]) => one.state === state);
  return {
    noteChanges,
    targets: () => outsideTargets(aliases.resolved()),
    zonePart(apex) {
      const ids = aliases.zones.get(apex);
      return ids ? { aliases: ids.flatMap((id) => statusOf(id, aliases.resolved().get(id))) } : {};
    },
    zoneTrouble(apex) {
      const ids = aliases.zones.get(apex);
      if (ids === undefined) return null;
      const find = (state: State) => ids.find((id) => aliases.resolved().get(id)?.state === state);
      const id = find("failed") ?? find("stale");
      if (id === undefined) return null;
      const { state, notes } = aliases.resolved().get(id)!;
      const answer = state === "failed" ? "SERVFAIL" : "old addresses";
      const text = `an ALIAS record is answered with ${answer}: ${notes[0] ?? aliasOf(id)!.target}`;
      return { severity: state === "failed" ? "error" : "warning", text };
    },
    warnings() {
      noteChanges();
      return [
        ...warning(inState("failed"), "are answered with SERVFAIL"),
        ...warning(inState("stale"), "are answered with their last addresses"),
      ];
    },
    *symptoms() {
      noteChanges();
      for (const state of ["failed", "stale"] as const) {
        const bad = new Map(inState(state));
        for (const [subject, ids] of bad.size === 0 ? [] : aliases.zones) {
          const own = new Set(ids.map((id) => aliasOf(id)!.target).filter((one) => bad.has(one)));
          const details = Array.from(own, (target) => `${target}: ${bad.get(target)!.notes[0]}`);
          if (own.size > 0) yield { kind: `alias-${state}`, subject, details };
        }
      }
    },
    metrics() {
      noteChanges();
      if (targets.size === 0) return [];
      const samples = STATES.map((state) => ({ labels: { state }, value: inState(state).length }));
      return [family("azimuth_alias_targets", samples)];
    },
  };
}

/** Records with other TTLs or regions have the same target: the worst stands for all. */
function outsideTargets(resolved: ReadonlyMap<string, Resolved>): readonly Ranked<AliasStatus>[] {
  const rows = new Map<string, Ranked<AliasStatus>>();
  for (const [key, one] of resolved) {
    if (one.kind !== "remote" && one.kind !== "broken") continue;
    const { target, type } = aliasOf(key)!;
    const [id, rank] = [`${target} ${type}`, STATES.length - STATES.indexOf(one.state)];
    if (rank >= (rows.get(id)?.rank ?? Number.POSITIVE_INFINITY)) continue;
    rows.set(id, { id, rank, words: () => target, document: () => statusOf(key, one)[0]! });
  }
  return [...rows.values()];
}

function worstByTarget(resolved: ReadonlyMap<string, Resolved>): ReadonlyMap<string, Resolved> {
  const worst = new Map<string, Resolved>();
  for (const [id, one] of resolved) {
    const { target } = aliasOf(id)!;
    const known = worst.get(target);
    if (!known || STATES.indexOf(one.state) > STATES.indexOf(known.state)) worst.set(target, one);
  }
  return worst;
}

function warning(targets: readonly (readonly [string, Resolved])[], what: string): string[] {
  if (targets.length === 0) return [];
  const named = targets.slice(0, NAMED_MAX).map(([name, { notes }]) => `${name} (${notes[0]})`);
  const more = targets.length - named.length;
  return [
    `ALIAS records ${what}: ${named.join(", ")}${more > 0 ? `, and ${more} more targets` : ""}`,
  ];
}

/** Nothing while the version of the zone that has the record waits for its first answer. */
function statusOf(id: string, resolved: Resolved | undefined): readonly AliasStatus[] {
  if (resolved === undefined) return [];
  const { target, type } = aliasOf(id)!;
  const { kind, state, ttlSecs, answers, policy = null, notes } = resolved;
  const regions = answers.map(({ location: region, subnet = null, addresses }) => {
    return { region, subnet, addresses };
  });
  return [{ target, type, kind, state, ttlSecs, policy, regions, notes }];
}
