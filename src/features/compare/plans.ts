// SPDX-License-Identifier: Apache-2.0
/** What the new configuration says: which names are steered, which clients it treats alike, and why. */
import { policyText } from "../../base/alias-id.ts";
import { remembered } from "../../base/remembered.ts";
import { typeText } from "../../dns/iana.ts";
import { createExplainer } from "../../host/explainer.ts";
import type { Compiled } from "../../offline/compiled.ts";
import { resourceOf } from "../../resource/changes.ts";
import { regionsOf } from "./regions.ts";
import type { Clients } from "./types.ts";

export interface SteeredQuestion {
  readonly id: string;
  readonly ignoresSubnets: boolean;
  readonly regions: readonly Clients[];
  withPlans(clients: readonly Clients[]): readonly Clients[];
}

export interface Plans {
  /** Null if it is not steered. */
  policyOf(name: string, type: number, subnet: string): SteeredQuestion | null;
  /** Those of the map that has most, for names that only the old server steers. */
  allRegions(): readonly Clients[];
  /** One line. */
  explain(name: string, type: number, subnet: string): string;
}

/** Endpoints that an explanation lists. */
const SHOWN_MAX = 6;

export function createPlans({ memory, core, loaded, publisher }: Compiled): Plans {
  const explainer = createExplainer(memory, core, loaded.node.udpPayloadSizeMax);
  const regionsIn = remembered(({ ref }: { readonly ref: number }) => regionsOf(memory.table, ref));
  const ask = (name: string, type: number, subnet: string) => {
    const client = subnet.split("/")[0]!;
    const found = explainer.explain({
      name,
      type: typeText(type),
      client,
      subnet,
      transport: "tcp",
    });
    if ("error" in found) return { zone: null, steering: null };
    return { zone: found.zone, steering: found.steering ?? found.hints[0]?.steering ?? null };
  };
  return {
    policyOf(name, type, subnet) {
      const { steering } = ask(name, type, subnet);
      if (steering === null) return null;
      const { policy: id, map } = steering;
      const planOf = (clients: Clients): string => {
        const {
          candidates = [],
          shares,
          region,
        } = ask(name, type, clients.subnet(0)).steering ?? {};
        if (shares === undefined)
          return String(candidates.flatMap(({ endpoint, kept }) => (kept ? endpoint : [])).sort());
        // The candidates are only those of the branch that this subnet has drawn.
        const { plans, structure } = core.policies.get(id)!;
        const plan = plans[structure.regions.findIndex((one) => one.name === region)];
        const ways = plan?.branches?.map(({ id, share }) => `${id} ${share}`);
        return `${ways} ${plan?.entries.map(({ group }) => group).sort()}`;
      };
      return {
        id,
        ignoresSubnets: (resourceOf(core.desired.policies, id)?.client ?? "ecs") !== "ecs",
        regions: regionsIn(publisher.image.maps.find((one) => one.id === map)!),
        withPlans: (clients) => clients.map((one) => ({ ...one, plan: planOf(one) })),
      };
    },
    allRegions: () =>
      publisher.image.maps.map(regionsIn).sort((a, b) => b.length - a.length)[0] ?? [],
    explain(name, type, subnet) {
      const { zone, steering } = ask(name, type, subnet);
      if (steering === null)
        return zone === null ? "no zone has this name" : `not steered, zone ${zone}`;
      const { policy, map, region, picker, candidates } = steering;
      const kept = candidates.filter((one) => one.kept).map(({ endpoint }) => endpoint);
      const among = kept.slice(0, SHOWN_MAX).join(", ") + (kept.length > SHOWN_MAX ? ", …" : "");
      return `${policyText(policy)}, region ${region} of the map ${map}; with all endpoints up, ${picker} among ${among || "none"}`;
    },
  };
}
