// SPDX-License-Identifier: Apache-2.0
/**
 * The service for ALIAS records. Each one is answered by a hidden policy, a steering policy that is
 * generated from the addresses of its target. This service keeps those policies in the desired
 * state, and reports on the targets. The feature `discovery` makes and stores the lookups.
 */

import { createAliases } from "../../reconciler/jobs/aliases.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { zoneScope } from "../../state/store/zone-rows.ts";
import type { Lookup } from "../../steering/discovery/types.ts";
import { service as discoveryService } from "../discovery/service.ts";
import { createReport, type Report } from "./report.ts";
import { Serials } from "./serials.ts";

export const service = defineService("alias", (host: Host): Service & Pick<Report, "targets"> => {
  const { loop, configuration } = host;
  const { core } = loop;
  const discovery = host.services.get(discoveryService);
  const aliases = createAliases(core, () => loop.publisher.image);
  const report = createReport(host, aliases);
  const serials = new Serials(host, aliases, discovery.isWriter);
  /**
   * The policies were outdated when the desired state was last built, and that state has not been
   * applied to the core yet.
   */
  let isUnapplied = false;
  // A call of `followChangedZones` is queued.
  let isDue = false;

  discovery.use((state, find) => {
    isUnapplied ||= aliases.isOutdated(Date.now());
    const failureOf = (lookup: Lookup) => discovery.failureOf(lookup)?.reason ?? null;
    return aliases.expand(state, { find, failureOf, nowMs: Date.now() });
  });

  const refreshIfOutdated = (isAwaited = false): void => {
    if (!configuration.state.isConfigured) return;
    if (aliases.isOutdated(Date.now()) || isUnapplied) discovery.refresh(isAwaited);
  };

  /**
   * The zones with a changed ALIAS target whose ALIAS records are not served with the change yet.
   * The value is the first version of the store that they lack.
   */
  const unfollowed = new Map<string, number>();
  // The same for the zones that have changed since the last call of `followChangedZones`.
  let changed = new Map<string, number>();

  const followChangedZones = (): void => {
    const [zones, before] = [changed, aliases.resolved()];
    [isDue, changed] = [false, new Map()];
    // While many zones are compiled, the refresh is left to the last one, or to a tick. A changed
    // target is followed at once, because the reply to its change waits for that.
    if (core.zones.compiling.size === 0 || zones.size > 0) refreshIfOutdated(zones.size > 0);

    const after = aliases.resolved();
    if (after === before || after.entries().every(([id, resolved]) => before.get(id) === resolved))
      return;
    for (const [apex, since] of zones) unfollowed.set(apex, unfollowed.get(apex) ?? since);
  };

  loop.watchZones((apex, policies) => {
    const basis = aliases.isPassed(apex) && loop.rows.served(apex);
    if (basis) changed.set(apex, basis.version + 1);

    if (!aliases.touch(apex, policies) || isDue) return;
    isDue = true;
    // A microtask runs before the publication at the end of this turn of the event loop.
    queueMicrotask(followChangedZones);
  }, aliases.admit);

  return {
    configured(_, state) {
      isUnapplied = false;
      serials.configured(state);
    },
    // New steering waits for signatures and plans, so it may be published after the zone of the target.
    storeLags() {
      if (unfollowed.size > 0 && loop.serving.ofSteering().kind !== "pending") unfollowed.clear();
      return Array.from(unfollowed, ([apex, since]) => ({ scope: zoneScope(apex), since }));
    },
    tick() {
      refreshIfOutdated();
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
    onStore: (changes) => serials.onStore(changes),
    raiseSerials: (apexes) => serials.raise(apexes),
    rowsOfDeletion: async (apex) => serials.rowsOfDeletion(apex),
  };
});
