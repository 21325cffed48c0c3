// SPDX-License-Identifier: Apache-2.0
/** What the new configuration says: which names are steered, which clients it treats alike, and why. */
import { policyText } from "../../base/common/alias-id.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { typeText } from "../../dns/protocol/iana.ts";
import type { Compiled } from "../../reconciler/offline/compiled.ts";
import { createExplainer } from "../../reconciler/service-host/explainer.ts";
import { resourceOf } from "../../steering/resource/changes.ts";
import { type RegionMap, readRegionMap } from "./regions.ts";
import type { Clients } from "./types.ts";

export interface SteeredQuestion {
  readonly id: string;
  readonly ignoresSubnets: boolean;
  readonly map: RegionMap;
  withPlans(clients: readonly Clients[]): readonly Clients[];
}

export interface Plans {
  readonly maps: readonly RegionMap[];
  /** Null if it is not steered by a map. */
  findSteering(name: string, type: number): SteeredQuestion | null;
  /** One line. */
  explain(name: string, type: number, subnet: string): string;
}

/** Endpoints that an explanation lists. */
const SHOWN_MAX = 6;
/** Any client shows whether a name is steered. */
const ANY_SUBNET = "192.0.3.0/24";

export function createPlans({ memory, core, loaded, publisher }: Compiled): Plans {
  const explainer = createExplainer(memory, core, loaded.node.udpPayloadSizeMax);
  const maps = new Map(
    publisher.image.maps.map(({ id, ref }) => [id, readRegionMap(memory.table, ref)]),
  );
  const ask = (name: string, type: number, subnet: string) => {
    const client = subnet.split("/")[0]!;
    const found = explainer.explain(
      {
        name,
        type: typeText(type),
        client,
        subnet,
        transport: "tcp",
      },
      { ignoresAccess: true },
    );
    if ("error" in found) return { zone: null, steering: null };
    return { zone: found.zone, steering: found.steering ?? found.hints[0]?.steering ?? null };
  };
  const findPlan = (name: string, type: number, subnet: string) => {
    const { candidates = [], shares, region, policy = "" } = ask(name, type, subnet).steering ?? {};
    if (shares === undefined) {
      const endpoints = candidates.flatMap(({ endpoint, kept }) => (kept ? endpoint : []));
      return { plan: String(endpoints.sort()), choices: endpoints.length };
    }

    // The candidates are only those of the branch that this subnet has drawn.
    const record = core.policies.get(policy);
    const plan = record?.plans[record.structure.regions.findIndex((one) => one.name === region)];
    const ways = plan?.branches?.map(({ id, share }) => `${id} ${share}`);
    const groups = plan?.entries.map(({ group }) => group).sort();
    return { plan: `${ways} ${groups}`, choices: Number.POSITIVE_INFINITY };
  };
  const ignoresSubnets = (policy: string): boolean =>
    (resourceOf(core.desired.policies, policy)?.client ?? "ecs") !== "ecs";
  return {
    maps: [...maps.values()],
    findSteering(name, type) {
      const { steering } = ask(name, type, ANY_SUBNET);
      const map = steering && maps.get(steering.map);
      if (steering === null || !map) return null;

      const { policy: id } = steering;
      return {
        id,
        ignoresSubnets: ignoresSubnets(id),
        map,
        withPlans(all) {
          const byRegion = new Map<string, ReturnType<typeof findPlan>>();
          return all.map((clients) => ({
            ...clients,
            ...getOrCompute(byRegion, clients.region, () =>
              findPlan(name, type, clients.subnet(0)),
            ),
          }));
        },
      };
    },
    explain(name, type, subnet) {
      const { zone, steering } = ask(name, type, subnet);
      if (steering === null)
        return zone === null ? "no zone has this name" : `not steered, zone ${zone}`;
      const { policy, map, region, picker, candidates } = steering;
      // The region of the subnet would contradict the answer, which was chosen for this machine.
      if (ignoresSubnets(policy))
        return `the policy ${policyText(policy)} ignores client subnets; see its option \`client\``;

      const kept = candidates.filter((one) => one.kept).map(({ endpoint }) => endpoint);
      const among = kept.slice(0, SHOWN_MAX).join(", ") + (kept.length > SHOWN_MAX ? ", …" : "");
      return `${policyText(policy)}, region ${region} of the map ${map}; with all endpoints up, ${picker} among ${among || "none"}`;
    },
  };
}
