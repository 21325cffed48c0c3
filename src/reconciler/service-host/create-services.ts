// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the set of all services, which calls each hook on all of them and combines the results.
 */

import { remembered } from "../../base/common/remembered.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { LateService, Service, ServiceEntry, Services, Uses, ZoneTrouble } from "./service.ts";
import { ServiceList } from "./service-list.ts";

export const hasSteering = ({ pops, pools, probes, maps, policies }: DesiredState): boolean =>
  [pops, pools, probes, maps, policies].some(({ length }) => length > 0);

/** Replaces the late services that are needed from the start by their definitions. */
export function loadNeededServices(entries: readonly ServiceEntry[], uses: Uses) {
  return Promise.all(
    entries.map((entry) => ("load" in entry && isNeeded(entry, uses) ? entry.load() : entry)),
  );
}

/** The other servers of a cluster, and a collector of metrics, ask all services without the API. */
const isNeeded = (service: LateService, uses: Uses): boolean =>
  Boolean(uses.node.cluster ?? uses.node.otlp) || service.isNeeded(uses);

/** A search calls this hook for every zone. */
const listWithZoneTrouble = remembered((services: readonly Service[]) =>
  services.filter(({ zoneTrouble }) => zoneTrouble !== undefined),
);

export function createServices(): Services {
  const list = new ServiceList();

  return {
    open: (entries, host) => list.open(entries, host),
    get: (key) => list.get(key),
    loadAll: () => list.load(() => true),

    configured(loaded, state) {
      list.sendConfigured((service) => service.configured?.(loaded, state));
      const uses = { node: loaded.node, hasSteering: hasSteering(state) };
      void list.load((service) => isNeeded(service, uses));
    },
    confirmed: () => list.send((service) => service.confirmed?.()),
    tick: () => list.send((service) => service.tick?.()),
    onCommand: (command) => list.send((service) => service.onCommand?.(command)),
    onProbes: (report) => list.send((service) => service.onProbes?.(report)),
    onTransfer: (report) => list.send((service) => service.onTransfer?.(report)),
    onTransition: (transition) => list.send((service) => service.onTransition?.(transition)),
    // A new service reads the store by itself, so earlier changes would set it back.
    onStore: (changes) => list.running.forEach((service) => void service.onStore?.(changes)),
    storeLags: () => list.running.flatMap((service) => service.storeLags?.() ?? []),

    metrics: () => list.running.flatMap((service) => service.metrics?.() ?? []),
    warnings: () => list.running.flatMap((service) => service.warnings?.() ?? []),
    symptoms: () =>
      Promise.all(
        list.running.map(
          async (service) =>
            service.symptoms?.() ?? symptomsFromWarnings("other", service.warnings?.() ?? []),
        ),
      ),
    statusPart: () => Object.assign({}, ...list.running.map((service) => service.statusPart?.())),
    zonePart: (apex) =>
      Object.assign({}, ...list.running.map((service) => service.zonePart?.(apex))),
    /** Returns the first error, or else the last warning. */
    zoneTrouble(apex) {
      let worst: ZoneTrouble | null = null;
      for (const service of listWithZoneTrouble(list.running)) {
        worst = service.zoneTrouble!(apex) ?? worst;
        if (worst?.severity === "error") break;
      }
      return worst;
    },
    /** Only the first service with this hook is asked. */
    aliasTargets: () =>
      list.running.find((service) => service.aliasTargets)?.aliasTargets?.() ?? new Map(),
    raiseSerials: async (apexes) =>
      list.running.find((service) => service.raiseSerials)?.raiseSerials?.(apexes) ?? new Map(),
    surveyPart(question) {
      for (const service of list.running) {
        const part = service.surveyPart?.(question) ?? null;
        if (part !== null) return part;
      }
      return null;
    },
    /**
     * Fields of later services overwrite those of earlier ones, except that all warnings are kept.
     */
    reportPart() {
      const parts = list.running.map((service) => service.reportPart?.());
      return Object.assign({}, ...parts, {
        warnings: parts.flatMap((part) => part?.warnings ?? []),
      });
    },

    async previewRevision(next) {
      const effects = await Promise.all(
        list.running.map((service) => service.previewRevision?.(next)),
      );
      return {
        overridden: effects.flatMap((effect) => effect?.overridden ?? []),
        broken: effects.flatMap((effect) => effect?.broken ?? []),
        warnings: effects.flatMap((effect) => effect?.warnings ?? []),
        steering: effects.find((effect) => effect?.steering)?.steering,
      };
    },
    async rowsOfDeletion(apex) {
      const parts = await Promise.all(
        list.running.map((service) => service.rowsOfDeletion?.(apex)),
      );
      return {
        reads: parts.flatMap((part) => part?.reads ?? []),
        writes: parts.flatMap((part) => part?.writes ?? []),
      };
    },

    stopping() {
      list.close();
      list.send((service) => service.stopping?.());
    },
    async close() {
      await Promise.all(list.running.map((service) => service.close?.()));
    },
  };
}
