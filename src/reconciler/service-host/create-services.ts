// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the set of all services, which calls each hook on all of them and combines the results.
 */

import type { ServiceKey } from "../../runtime/http/view.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import type { Service, Services, ZoneTrouble } from "./service.ts";

export function createServices(): Services {
  const byName = new Map<string, Service>();
  let services: readonly Service[] = [];
  // Kept apart, because a search calls `zoneTrouble` for every zone.
  let zoneTroubleServices = services;
  const forEachService = (call: (service: Service) => void): void => services.forEach(call);

  return {
    open(definitions, host) {
      for (const { name, create } of definitions) {
        if (byName.has(name)) throw new Error(`two services have the name ${name}`);
        byName.set(name, create(host));
      }
      services = [...byName.values()];
      zoneTroubleServices = services.filter(({ zoneTrouble }) => zoneTrouble !== undefined);
    },
    get<S>(key: ServiceKey<S>): S {
      const service = byName.get(key.name);
      if (service === undefined) throw new Error(`the service ${key.name} does not exist yet`);
      return service as S;
    },

    configured: (loaded, state) => forEachService((service) => service.configured?.(loaded, state)),
    confirmed: () => forEachService((service) => service.confirmed?.()),
    tick: () => forEachService((service) => service.tick?.()),
    onCommand: (command) => forEachService((service) => service.onCommand?.(command)),
    onProbes: (report) => forEachService((service) => service.onProbes?.(report)),
    onTransfer: (report) => forEachService((service) => service.onTransfer?.(report)),
    onStore: (changes) => forEachService((service) => service.onStore?.(changes)),
    storeLags: () => services.flatMap((service) => service.storeLags?.() ?? []),
    onTransition: (transition) => forEachService((service) => service.onTransition?.(transition)),

    metrics: () => services.flatMap((service) => service.metrics?.() ?? []),
    warnings: () => services.flatMap((service) => service.warnings?.() ?? []),
    symptoms: () =>
      Promise.all(
        services.map(
          async (service) =>
            service.symptoms?.() ?? symptomsFromWarnings("other", service.warnings?.() ?? []),
        ),
      ),
    statusPart: () => Object.assign({}, ...services.map((service) => service.statusPart?.())),
    zonePart: (apex) => Object.assign({}, ...services.map((service) => service.zonePart?.(apex))),
    /** Returns the first error, or else the last warning. */
    zoneTrouble(apex) {
      let worst: ZoneTrouble | null = null;
      for (const service of zoneTroubleServices) {
        worst = service.zoneTrouble!(apex) ?? worst;
        if (worst?.severity === "error") break;
      }
      return worst;
    },
    /** Only the first service with this hook is asked. */
    aliasTargets: () =>
      services.find((service) => service.aliasTargets)?.aliasTargets?.() ?? new Map(),
    raiseSerials: async (apexes) =>
      services.find((service) => service.raiseSerials)?.raiseSerials?.(apexes) ?? new Map(),
    surveyPart(question) {
      for (const service of services) {
        const part = service.surveyPart?.(question) ?? null;
        if (part !== null) return part;
      }
      return null;
    },
    /**
     * Fields of later services overwrite those of earlier ones, except that all warnings are kept.
     */
    reportPart() {
      const parts = services.map((service) => service.reportPart?.());
      return Object.assign({}, ...parts, {
        warnings: parts.flatMap((part) => part?.warnings ?? []),
      });
    },

    async previewRevision(next) {
      const effects = await Promise.all(services.map((service) => service.previewRevision?.(next)));
      return {
        overridden: effects.flatMap((effect) => effect?.overridden ?? []),
        broken: effects.flatMap((effect) => effect?.broken ?? []),
        warnings: effects.flatMap((effect) => effect?.warnings ?? []),
        steering: effects.find((effect) => effect?.steering)?.steering,
      };
    },
    async rowsOfDeletion(apex) {
      const parts = await Promise.all(services.map((service) => service.rowsOfDeletion?.(apex)));
      return {
        reads: parts.flatMap((part) => part?.reads ?? []),
        writes: parts.flatMap((part) => part?.writes ?? []),
      };
    },

    stopping: () => forEachService((service) => service.stopping?.()),
    async close() {
      await Promise.all(services.map((service) => service.close?.()));
    },
  };
}
