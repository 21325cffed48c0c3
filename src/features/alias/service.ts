// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the hidden policies of ALIAS records in the desired state, and reports on their targets. The
 * lookups are made and stored by the feature `discovery`.
 */
import type { Lookup } from "../../discovery/types.ts";
import { defineService, type Host, type Service } from "../../host/service.ts";
import { createAliases } from "../../loop/aliases.ts";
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

  const check = (): void => {
    if (!configuration.state.isConfigured) return;
    if (aliases.isOutdated(Date.now()) || isUnapplied) discovery.refresh();
  };

  loop.watchZones((apex, policies) => {
    if (!aliases.touch(apex, policies) || isDue) return;
    isDue = true;
    // Before the publication at the end of this turn. Of many zones the last one, or a tick, calls for it.
    queueMicrotask(() => {
      isDue = false;
      if (core.zones.compiling.size === 0) check();
    });
  }, aliases.admit);

  return {
    configured() {
      isUnapplied = false;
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
