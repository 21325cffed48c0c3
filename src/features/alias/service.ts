// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the hidden policies of ALIAS records in the desired state, and reports on their targets. The
 * lookups are made and stored by the feature `discovery`.
 */

import { createAliases } from "../../reconciler/jobs/aliases.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { zoneScope } from "../../state/store/zone-rows.ts";
import type { Lookup } from "../../steering/discovery/types.ts";
import { service as discoveryService } from "../discovery/service.ts";
import { createReport, type Report } from "./report.ts";
import { createSerials } from "./serials.ts";

export const service = defineService("alias", (host: Host): Service & Pick<Report, "targets"> => {
  const { loop, configuration } = host;
  const { core } = loop;
  const discovery = host.services.get(discoveryService);
  const aliases = createAliases(core, () => loop.publisher.image);
  const report = createReport(host, aliases);
  const serials = createSerials(host, aliases, discovery.isWriter);
  /** A reader of the desired state has taken a change that the core has not got. */
  let isUnapplied = false;
  let isDue = false;

  discovery.use((state, find) => {
    isUnapplied ||= aliases.isOutdated(Date.now());
    const failureOf = (lookup: Lookup) => discovery.failureOf(lookup)?.reason ?? null;
    return aliases.expand(state, { find, failureOf, nowMs: Date.now() });
  });

  const check = (isAwaited = false): void => {
    if (!configuration.state.isConfigured) return;
    if (aliases.isOutdated(Date.now()) || isUnapplied) discovery.refresh(isAwaited);
  };

  /** By apex: zones with a changed target, and the first version of the store that its ALIAS records lack. */
  const unfollowed = new Map<string, number>();
  let changed = new Map<string, number>();

  const follow = (): void => {
    const [zones, before] = [changed, aliases.resolved()];
    [isDue, changed] = [false, new Map()];
    // Of many zones the last one, or a tick, calls for it. The reply to a change does not wait for that.
    if (core.zones.compiling.size === 0 || zones.size > 0) check(zones.size > 0);
    const after = aliases.resolved();
    if (after === before || after.entries().every(([id, one]) => before.get(id) === one)) return;
    for (const [apex, since] of zones) unfollowed.set(apex, unfollowed.get(apex) ?? since);
  };

  loop.watchZones((apex, policies) => {
    const basis = aliases.isPassed(apex) && loop.rows.served(apex);
    if (basis) changed.set(apex, basis.version + 1);
    if (!aliases.touch(apex, policies) || isDue) return;
    isDue = true;
    // Before the publication at the end of this turn.
    queueMicrotask(follow);
  }, aliases.admit);

  return {
    configured() {
      isUnapplied = false;
    },
    // New steering waits for signatures and plans, so it may be published after the zone of the target.
    storeLags() {
      if (unfollowed.size > 0 && loop.serving.ofSteering().kind !== "pending") unfollowed.clear();
      return Array.from(unfollowed, ([apex, since]) => ({ scope: zoneScope(apex), since }));
    },
    tick() {
      check();
      report.noteChanges();
      serials.tick();
    },
    targets: report.targets,
    metrics: report.metrics,
    warnings: report.warnings,
    symptoms: report.symptoms,
    zonePart: report.zonePart,
    aliasTargets: () => aliases.byTarget,
    zoneTrouble: report.zoneTrouble,
    rowsOfDeletion: async (apex) => serials.rowsOfDeletion(apex),
  };
});
