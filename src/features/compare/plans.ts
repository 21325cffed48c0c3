// SPDX-License-Identifier: Apache-2.0
/**
 * Asks the compiled configuration of the new server which names are steered, which clients get the
 * same endpoints, and why. A plan is the set of endpoints and shares that a region gets.
 */

import { policyText } from "../../base/common/alias-id.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { typeText } from "../../dns/protocol/iana.ts";
import type { Compiled } from "../../reconciler/offline/compiled.ts";
import { createExplainer } from "../../reconciler/service-host/explainer.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { findPlanAt } from "../../steering/rules/plan-vectors.ts";
import { type RegionMap, readRegionMap } from "./regions.ts";
import type { Clients } from "./types.ts";

export interface SteeredQuestion {
  readonly id: string;
  readonly ignoresSubnets: boolean;
  readonly map: RegionMap;
  /** Returns the clients, each with the plan of its region and the number of endpoints in it. */
  withPlans(clients: readonly Clients[]): readonly Clients[];
}

export interface Plans {
  readonly maps: readonly RegionMap[];
  /** Null if it is not steered by a map. */
  findSteering(name: string, type: number): SteeredQuestion | null;
  /** Explains the new server's answer in one line. */
  explain(name: string, type: number, subnet: string): string;
}

/** The most endpoints that an explanation lists. */
const SHOWN_MAX = 6;
/** Any client shows whether a name is steered. */
const ANY_SUBNET = "192.0.3.0/24";

export function createPlans({ memory, core, loaded, publisher }: Compiled): Plans {
  const explainer = createExplainer(memory, core, loaded.node.udpPayloadSizeMax);
  const maps = new Map(
    publisher.image.maps.map(({ id, ref }) => [id, readRegionMap(memory.table, ref)]),
  );

  const explainQuery = (name: string, type: number, subnet: string) => {
    const client = subnet.split("/")[0]!;
    const explanation = explainer.explain(
      {
        name,
        type: typeText(type),
        client,
        subnet,
        transport: "tcp",
      },
      { ignoresAccess: true },
    );
    if ("error" in explanation) return { zone: null, steering: null };
    return {
      zone: explanation.zone,
      steering: explanation.steering ?? explanation.hints[0]?.steering ?? null,
    };
  };

  const findPlan = (name: string, type: number, subnet: string) => {
    const {
      candidates = [],
      shares,
      region,
      policy = "",
    } = explainQuery(name, type, subnet).steering ?? {};
    if (shares === undefined) {
      const endpoints = candidates.flatMap(({ endpoint, kept }) => (kept ? endpoint : []));
      return { plan: String(endpoints.sort()), choices: endpoints.length };
    }

    // With shares, the candidates are only those of the branch that this subnet got, so the whole
    // plan is read from the policy.
    const record = core.policies.get(policy);
    const index = record?.structure.regions.findIndex((candidate) => candidate.name === region);
    const plan = findPlanAt(record?.plans, index ?? -1);
    const branches = plan?.branches?.map(({ id, share }) => `${id} ${share}`);
    const groups = plan?.entries.map(({ group }) => group).sort();
    return { plan: `${branches} ${groups}`, choices: Number.POSITIVE_INFINITY };
  };

  const ignoresSubnets = (policy: string): boolean =>
    (findResource(core.desired.policies, policy)?.client ?? "ecs") !== "ecs";

  return {
    maps: [...maps.values()],
    findSteering(name, type) {
      const { steering } = explainQuery(name, type, ANY_SUBNET);
      const map = steering && maps.get(steering.map);
      if (steering === null || !map) return null;

      const { policy: id } = steering;
      return {
        id,
        ignoresSubnets: ignoresSubnets(id),
        map,
        withPlans(allClients) {
          const byRegion = new Map<string, ReturnType<typeof findPlan>>();
          return allClients.map((clients) => ({
            ...clients,
            ...getOrCompute(byRegion, clients.region, () =>
              findPlan(name, type, clients.subnet(0)),
            ),
          }));
        },
      };
    },
    explain(name, type, subnet) {
      const { zone, steering } = explainQuery(name, type, subnet);
      if (steering === null)
        return zone === null ? "no zone has this name" : `not steered, zone ${zone}`;

      const { policy, map, region, picker, candidates } = steering;
      // The region of the subnet would contradict the answer, which was chosen by this machine's
      // address.
      if (ignoresSubnets(policy))
        return `the policy ${policyText(policy)} ignores client subnets; see its option \`client\``;

      const kept = candidates.filter((candidate) => candidate.kept).map(({ endpoint }) => endpoint);
      const among = kept.slice(0, SHOWN_MAX).join(", ") + (kept.length > SHOWN_MAX ? ", …" : "");
      return `${policyText(policy)}, region ${region} of the map ${map}; with all endpoints up, ${picker} among ${among || "none"}`;
    },
  };
}
