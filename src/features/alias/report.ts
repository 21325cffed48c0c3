// SPDX-License-Identifier: Apache-2.0
/**
 * Reports the state of ALIAS targets to the operator: in the status of a zone, as warnings and
 * symptoms, in the list of state transitions, and as metrics.
 */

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
  /** Records a transition for each target whose state has changed since the last call. */
  noteChanges(): void;
  /** Lists the targets that no zone of this server answers. */
  targets(): readonly Ranked<AliasStatus>[];
}

/** From good to bad. */
const STATES: readonly State[] = ["ok", "waiting", "stale", "failed"];
/** The most targets that a warning names. A dead resolver affects thousands of targets at once. */
const NAMED_MAX = 5;
/** The most transitions that one call of `noteChanges` records. */
const TRANSITIONS_MAX = 20;

export function createReport(
  { transitions }: Pick<Host, "transitions">,
  aliases: Pick<Aliases, "resolved" | "zones">,
): Report {
  let lastResolved = aliases.resolved();
  // The worst result for each target name, as of the last `noteChanges`.
  let targets = findWorstByTarget(lastResolved);

  const noteChanges = (): void => {
    if (lastResolved === aliases.resolved()) return;

    const before = targets;
    lastResolved = aliases.resolved();
    targets = findWorstByTarget(lastResolved);

    const changes = targets.entries().flatMap(([target, { state: to, notes }]) => {
      const from = before.get(target)?.state ?? "waiting";
      // The first successful lookup is not worth a transition.
      if (from === to || (from === "waiting" && to === "ok")) return [];
      return [
        { subject: `ALIAS ${target}`, from, to, reason: notes[0] ?? "the target is resolved" },
      ];
    });
    for (const change of changes.take(TRANSITIONS_MAX)) {
      transitions.record({ atMs: Date.now(), kind: "server", ...change });
    }
  };

  const listInState = (state: State) =>
    [...targets].filter(([, resolved]) => resolved.state === state);
  return {
    noteChanges,
    targets: () => listOutsideTargets(aliases.resolved()),
    zonePart(apex) {
      // Each id stands for one ALIAS target and address type; `aliasOf` decodes it.
      const ids = aliases.zones.get(apex);
      return ids
        ? { aliases: ids.flatMap((id) => describeAlias(id, aliases.resolved().get(id))) }
        : {};
    },
    zoneTrouble(apex) {
      const ids = aliases.zones.get(apex);
      if (ids === undefined) return null;

      const findInState = (state: State) =>
        ids.find((id) => aliases.resolved().get(id)?.state === state);
      const id = findInState("failed") ?? findInState("stale");
      if (id === undefined) return null;

      const { state, notes } = aliases.resolved().get(id)!;
      const answer = state === "failed" ? "SERVFAIL" : "old addresses";
      const text = `an ALIAS record is answered with ${answer}: ${notes[0] ?? aliasOf(id)!.target}`;
      return { severity: state === "failed" ? "error" : "warning", text };
    },
    warnings() {
      noteChanges();
      return [
        ...formatWarning(listInState("failed"), "are answered with SERVFAIL"),
        ...formatWarning(listInState("stale"), "are answered with their last addresses"),
      ];
    },
    *symptoms() {
      noteChanges();
      for (const state of ["failed", "stale"] as const) {
        const affected = new Map(listInState(state));
        // One symptom for each zone that has an affected target. The zones are not walked if there
        // is none.
        for (const [subject, ids] of affected.size === 0 ? [] : aliases.zones) {
          const zoneTargets = new Set(
            ids.map((id) => aliasOf(id)!.target).filter((target) => affected.has(target)),
          );
          const details = Array.from(
            zoneTargets,
            (target) => `${target}: ${affected.get(target)!.notes[0]}`,
          );
          if (zoneTargets.size > 0) yield { kind: `alias-${state}`, subject, details };
        }
      }
    },
    metrics() {
      noteChanges();
      if (targets.size === 0) return [];
      const samples = STATES.map((state) => ({
        labels: { state },
        value: listInState(state).length,
      }));
      return [family("azimuth_alias_targets", samples)];
    },
  };
}

/**
 * Lists the remote and broken targets, one for each name and type. Records with different TTLs or
 * regions can share a target, and then the worst state is shown.
 */
function listOutsideTargets(
  resolved: ReadonlyMap<string, Resolved>,
): readonly Ranked<AliasStatus>[] {
  const rows = new Map<string, Ranked<AliasStatus>>();
  for (const [key, result] of resolved) {
    if (result.kind !== "remote" && result.kind !== "broken") continue;

    const { target, type } = aliasOf(key)!;
    // A lower rank is worse: "failed" has 1, and "ok" has 4.
    const [id, rank] = [`${target} ${type}`, STATES.length - STATES.indexOf(result.state)];
    if (rank >= (rows.get(id)?.rank ?? Number.POSITIVE_INFINITY)) continue;
    rows.set(id, { id, rank, words: () => target, document: () => describeAlias(key, result)[0]! });
  }
  return [...rows.values()];
}

function findWorstByTarget(resolved: ReadonlyMap<string, Resolved>): ReadonlyMap<string, Resolved> {
  const worst = new Map<string, Resolved>();
  for (const [id, result] of resolved) {
    const { target } = aliasOf(id)!;
    const worstSoFar = worst.get(target);
    if (!worstSoFar || STATES.indexOf(result.state) > STATES.indexOf(worstSoFar.state))
      worst.set(target, result);
  }
  return worst;
}

function formatWarning(
  targets: readonly (readonly [string, Resolved])[],
  consequence: string,
): string[] {
  if (targets.length === 0) return [];
  const named = targets.slice(0, NAMED_MAX).map(([name, { notes }]) => `${name} (${notes[0]})`);
  const more = targets.length - named.length;
  return [
    `ALIAS records ${consequence}: ${named.join(", ")}${more > 0 ? `, and ${more} more targets` : ""}`,
  ];
}

/**
 * Describes one ALIAS. The list is empty while the zone version with this record waits for the
 * first lookup.
 */
function describeAlias(id: string, resolved: Resolved | undefined): readonly AliasStatus[] {
  if (resolved === undefined) return [];
  const { target, type } = aliasOf(id)!;
  const { kind, state, ttlSecs, answers, policy = null, notes } = resolved;
  const regions = answers.map(({ location: region, subnet = null, addresses }) => {
    return { region, subnet, addresses };
  });
  return [{ target, type, kind, state, ttlSecs, policy, regions, notes }];
}
