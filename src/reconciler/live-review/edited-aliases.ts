// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews the ALIAS and CNAME records of edited zones. A target may be in another zone of the same
 * edit, or its lookup may still be running. So the changes are collected first, and reviewed once
 * all zones are served.
 */

import { type AliasEffects, aliasOf } from "../../base/common/alias-id.ts";
import type { Repointed } from "../../base/common/chain-end.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { Loop } from "../jobs/loop.ts";
import { findBrokenAliases, mergeAliasEffects, warnOfFailingAliases } from "../review/aliases.ts";
import type { RecordHarms } from "../review/records.ts";
import { review } from "../review/review.ts";
import type { EditReport } from "./report.ts";
import { describeServed, type Server } from "./served.ts";
import { followTargets } from "./targets.ts";

export interface AliasHost extends Server {
  /** `zonePart` returns the status of a zone, with the present result of each ALIAS record. */
  readonly services: NonNullable<Server["services"]> & {
    zonePart(apex: string): Partial<ZoneStatus>;
  };
}

export class EditedAliases {
  readonly #host: AliasHost;
  readonly #loop: () => Loop;
  readonly #report: EditReport;
  /** By apex: the new ALIAS targets, and the names that have lost their addresses. */
  readonly #effects = new Map<string, AliasEffects>();
  /**
   * By edit: the names that point to a new target, if their own zone alone cannot show whether they
   * lose addresses by that. `before` is the desired state before the edit.
   */
  readonly #repointed: { apex: string; before: DesiredState; names: readonly Repointed[] }[] = [];
  /** By apex of each edited or new zone: the ALIAS targets that it had before, or that were reviewed already. */
  readonly #knownTargets = new Map<string, (string | null)[]>();

  constructor(host: AliasHost, loop: () => Loop, report: EditReport) {
    this.#host = host;
    this.#loop = loop;
    this.#report = report;
  }

  get hasPendingChanges(): boolean {
    return this.#effects.size + this.#repointed.length > 0;
  }

  noteNewZone(apex: string): void {
    this.#knownTargets.set(apex, []);
  }

  /**
   * Remembers the ALIAS targets that a zone had before its first edit. `policies` are the policy
   * ids in the zone, among which are those of its ALIAS records.
   */
  noteEditedZone(apex: string, policies: readonly string[]): void {
    if (this.#knownTargets.has(apex)) return;
    const targets = policies.flatMap((id) => aliasOf(id)?.target ?? []);
    this.#knownTargets.set(apex, targets);
  }

  /** Collects what the review of one zone file has found, for `reportHarms`. */
  addChanges(apex: string, before: DesiredState, { aliases, repointed }: RecordHarms): void {
    if (repointed.length > 0) this.#repointed.push({ apex, before, names: repointed });
    if (aliases.ended.size + aliases.targets.size === 0) return;

    const earlier = this.#effects.get(apex);
    if (earlier === undefined) this.#effects.set(apex, aliases);
    else mergeAliasEffects(earlier, aliases);
  }

  /** Adds the warnings for the collected changes to the report. Call it once all zones are served. */
  reportHarms(): void {
    const report = this.#report;
    const served = describeServed(this.#host, this.#loop().core);
    // The edits are served already, so each review gets an empty candidate, and only the records.
    try {
      for (const { apex, before, names } of this.#repointed.splice(0)) {
        const repointed = followTargets(this.#loop(), names);
        report.addHarms(
          review(served, {}, { repointed, states: [before, served.state] }).harms,
          apex,
        );
      }

      for (const [apex, effects] of this.#effects) {
        report.addHarms(review(served, {}, { aliases: effects }).warnings, apex);
        const { aliases } = this.#host.services.zonePart(apex);
        report.addHarms(warnOfFailingAliases(effects.targets, aliases), apex);
        // These targets are reviewed now, so `reportBrokenTargets` skips them.
        for (const target of effects.targets.values()) this.#knownTargets.get(apex)?.push(target);
      }
    } catch (error) {
      report.logFailure(error);
    }
    this.#effects.clear();
  }

  /** Warns of new ALIAS records that give no address. They take nothing away, so `reportHarms` does not name them. */
  reportBrokenTargets(): void {
    const { services } = this.#host;
    // Few zones have an ALIAS, and a folder may bring a hundred thousand others.
    const zonesWithAliases = new Set(
      services
        .aliasTargets()
        .values()
        .flatMap((apexes) => apexes.values()),
    );

    for (const [apex, known] of this.#knownTargets) {
      if (!zonesWithAliases.has(apex)) continue;
      const zone = findZoneByApex(this.#loop().core.desired, apex);
      if (!zone) continue;

      const newAliases = services
        .zonePart(apex)
        .aliases?.filter(({ target }) => !known.includes(target));
      this.#report.addNewWarnings([], findBrokenAliases(zone, newAliases), apex);
    }
  }

  forgetKnownTargets(): void {
    this.#knownTargets.clear();
  }
}
