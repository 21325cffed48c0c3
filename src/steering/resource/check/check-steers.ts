// SPDX-License-Identifier: Apache-2.0
/**
 * Validates steered names: the endpoints of the policy must have records of the types that the name
 * needs. A policy without endpoints for a needed type is an error, because its answers would be
 * empty.
 */

import { collectPolicyReach } from "../chain.ts";
import type { WrittenSteer } from "../decode/decode-steers.ts";
import { sampleEndpoints } from "../sample-endpoints.ts";
import { listRuleSteps } from "../shares.ts";
import type { Endpoint, Pool } from "../types.ts";
import { addFinding, type CheckContext, checkReference } from "./check-context.ts";

/**
 * Checks a steered name: its policy must exist, and the endpoints must have answers for its types.
 */
export function checkSteer(steer: WrittenSteer, context: CheckContext): void {
  // The paths are for findings. `typesPath` is null if `types` is not written.
  const { steered, policyPath, typesPath } = steer;
  const { owner, types, policy } = steered;
  const isCname = types.includes("CNAME");
  if (isCname && types.length > 1) {
    const detail = `${owner} is steered for ${types.join(", ")}, but a CNAME cannot be combined with other types`;
    addFinding(context, "CONFIG_STEER_CNAME", typesPath ?? policyPath, detail);
  }

  if (!checkReference(context, "policies", policy, policyPath)) return;
  const endpoints = getPolicyEndpoints(policy, context);
  if (endpoints === null || (isCname && types.length > 1)) return;

  // For A and AAAA, an endpoint needs only one of the two. It must have each other type.
  const addressTypes = types.filter(isAddress);
  // Each requirement is the list of the address types, or one other type.
  const requirements = [
    ...(addressTypes.length > 0 ? [addressTypes] : []),
    ...types.filter(isNonAddress),
  ];
  for (const requirement of requirements) {
    const acceptedTypes = typeof requirement === "string" ? [requirement] : ["A", "AAAA"];
    const unfit = endpoints.find(
      ([, endpoint]) =>
        !isEmpty(endpoint) && !acceptedTypes.some((type) => hasAnswer(endpoint, type)),
    );
    if (unfit === undefined) continue;
    const typesText = typeof requirement === "string" ? requirement : requirement.join(", ");
    const detail = `${owner} ${typesText}: endpoint ${unfit[0]} ${describeMissingAnswer(unfit[1], acceptedTypes[0]!)}`;
    addFinding(context, "CONFIG_STEER_KIND", typesPath ?? policyPath, detail);
    return;
  }
  if (addressTypes.length > 0) checkFamilies(steer, addressTypes, endpoints, context);
}

/**
 * Returns samples of the configured endpoints, and a stand-in for each discovery source, which has
 * both address families and the records of all POPs.
 */
function listPossibleEndpoints(pool: Pool | undefined): readonly Endpoint[] {
  if (pool === undefined) return [];
  if (pool.discover === undefined) return sampleEndpoints(pool);
  const records = (pool.popRecords ?? []).flatMap((popRow) => popRow.records);
  // `host: ""` makes `hasAnswer` true for both A and AAAA. Only the fields that these checks read
  // are set.
  const standIn = { v4: null, v6: null, target: null, host: "", records };
  return [
    ...sampleEndpoints(pool),
    ...pool.discover.map((id) => ({ ...standIn, id: `${id}:*` }) as unknown as Endpoint),
  ];
}

/** An endpoint without any answer. check-pools.ts reports it. */
function isEmpty({ v4, v6, host, target, records }: Endpoint): boolean {
  return (v4 ?? v6 ?? host ?? target ?? records) === undefined;
}

const isAddress = (type: string): boolean => type === "A" || type === "AAAA";
const isNonAddress = (type: string): boolean => !isAddress(type);

function hasAnswer({ v4, v6, host, target, records = [] }: Endpoint, type: string): boolean {
  if (host !== undefined && isAddress(type)) return true;
  if (type === "A") return v4 !== null;
  if (type === "AAAA") return v6 !== null;
  return type === "CNAME" ? target !== null : records.some((record) => record.type === type);
}

/** Describes what an endpoint lacks to answer for `type`, and what it has instead. */
function describeMissingAnswer({ target, records = [] }: Endpoint, type: string): string {
  if (type === "CNAME") return "has no target";
  if (!isAddress(type)) return `has no ${type} record`;
  if (target !== null)
    return "has a CNAME target but no address: to answer with the addresses of that name, write `host` instead of `target`";
  const types = records.map((record) => record.type).join(", ");
  return `has no address, only records: did you mean types: ${types}?`;
}

/**
 * Reports an address type for which a policy, or one of its rows, has no endpoint. If `types` is
 * not written, the policy needs only one of A and AAAA.
 */
function checkFamilies(
  { steered, typesPath, policyPath }: WrittenSteer,
  types: readonly string[],
  endpoints: readonly (readonly [string, Endpoint])[],
  context: CheckContext,
): void {
  const missing = types.filter(
    (type) => !endpoints.some(([, endpoint]) => hasAnswer(endpoint, type)),
  );
  const { owner, policy } = steered;
  // Rows are checked for A if it is steered, because many clients have no IPv6.
  const wanted = types.includes("A") ? "A" : types[0]!;
  // The first row without the type. It is not sought if the whole policy lacks the type, which is
  // reported below.
  const row = missing.includes(wanted) ? undefined : findRowWithoutType(policy, wanted, context);

  if (row !== undefined) {
    const detail = `${owner}: clients of rule ${row} get no answer for ${wanted}, because ${context.policies.get(policy)!.families === "apart" ? "its pools have" : "its first pool has"} none`;
    addFinding(context, "CONFIG_STEER_NO_ADDRESS", typesPath ?? policyPath, detail);
  }

  if (missing.length === 0 || (typesPath === null && missing.length < types.length)) return;
  const detail = `${owner}: no endpoint of policy ${policy} has an answer for ${missing.join(", ")}`;
  addFinding(context, "CONFIG_STEER_NO_ADDRESS", typesPath ?? policyPath, detail);
}

/**
 * Finds the first row of a policy whose first step has no address of this type. Its later steps count only
 * with `families: apart`.
 */
function findRowWithoutType(id: string, type: string, context: CheckContext): string | undefined {
  const key = `${id} ${type}`;
  const cached = context.rowsWithout.get(key);
  if (cached !== undefined) return cached ?? undefined;

  const policy = context.policies.get(id)!;
  const lackingRow = policy.match.find((row) => {
    const steps = listRuleSteps(row).map((step) => {
      const entries = typeof step === "string" ? [step] : step.map(({ entry }) => entry);
      const match = [{ ...row, pools: entries }];
      const { pools } = collectPolicyReach({ ...policy, match }, context.policies);
      return [...pools].flatMap((poolId) => listPossibleEndpoints(context.pools.get(poolId)));
    });
    const serving =
      policy.families === "apart" ? steps.flat() : steps.find(({ length }) => length > 0);
    return !serving?.some((endpoint) => hasAnswer(endpoint, type));
  });

  context.rowsWithout.set(key, lackingRow?.location ?? null);
  return lackingRow?.location;
}

/**
 * Returns the endpoints that a policy can answer with, by full id. Null if there are none, or if a
 * policy or pool is broken or missing; other checks report that.
 */
function getPolicyEndpoints(
  policyId: string,
  context: CheckContext,
): readonly (readonly [string, Endpoint])[] | null {
  const cached = context.endpoints.get(policyId);
  if (cached !== undefined) return cached;
  const endpoints = collectEndpoints(policyId, context);
  context.endpoints.set(policyId, endpoints);
  return endpoints;
}

function collectEndpoints(policyId: string, context: CheckContext): [string, Endpoint][] | null {
  const { broken } = context.decoded;
  const policy = context.policies.get(policyId);
  if (policy === undefined) return null;

  const reach = collectPolicyReach(policy, context.policies);
  if ([...reach.policies].some(({ id }) => broken.policies.has(id))) return null;

  const endpoints: [string, Endpoint][] = [];
  for (const id of reach.pools) {
    const pool = context.pools.get(id);
    if (pool === undefined || broken.pools.has(id)) return null;
    for (const endpoint of listPossibleEndpoints(pool))
      endpoints.push([`${id}/${endpoint.id}`, endpoint]);
  }
  return endpoints.length === 0 ? null : endpoints;
}
