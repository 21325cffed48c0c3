// SPDX-License-Identifier: Apache-2.0
/**
 * Warns when a drain or `force down` does not reach the secondary name servers of a zone. These get
 * steered names as fixed records by zone transfer, and keep answering with the endpoint until the
 * zone's serial rises.
 */
import { listText } from "../../base/common/list-text.ts";
import { indexById, remembered } from "../../base/common/remembered.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { ForcedResult, ForcedStatus } from "../../state/documents/documents.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import { listSteeredPolicyIds } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { createFlattenedChoice, isFlattened } from "../../steering/rules/flatten.ts";
import type { Orders } from "../../steering/rules/orders.ts";

const NAMED_MAX = 5;

export function warnOfSecondaries(
  { loop, data }: Pick<Host, "loop" | "data">,
  { subject, endpoints = [subject], forced, done, shared }: ForcedResult,
): string[] {
  if (forced === null || forced.state === "up") return [];

  // A state that holds on only one server of a cluster is not transferred. A dry run does not know
  // yet whether that will be so.
  const isLocal = done && Boolean(data.node.cluster) && !(shared ?? forced.shared);
  const apexes = listUnreachedZones(loop, endpoints, isLocal);
  if (apexes.length === 0) return [];

  const why = isLocal
    ? "this state holds on one server only"
    : "their serial is that of their primary: raise it there";
  return [
    `the secondaries of ${listText(apexes, NAMED_MAX)} keep answering with ${subject}, because ${why}`,
  ];
}

/** Returns a line for the trouble of a forced state, or null if it reaches all secondaries. */
export function describeUnreachedSecondaries(
  { loop, data }: Pick<Host, "loop" | "data">,
  { subject, state, source, shared }: ForcedStatus,
): string | null {
  if (state === "up") return null;

  const isLocal = source === "verb" && Boolean(data.node.cluster) && shared !== true;
  const apexes = listUnreachedZones(loop, [subject], isLocal);
  if (apexes.length === 0) return null;

  const how = isLocal
    ? "do not follow, because this state holds on one server only"
    : "follow only with the next serial of the zone's primary";
  return `the secondaries of ${listText(apexes, NAMED_MAX)} ${how}`;
}

const listFlattenedZones = remembered((zones: DesiredState["zones"]) =>
  [...zones].filter((zone) => isFlattened(zone) && zone.transfer.allowTransfer.length > 0),
);

/** Lists the zones that send endpoints of these subjects, and get no new serial without them. */
function listUnreachedZones(
  loop: Host["loop"],
  subjects: readonly string[],
  isLocal: boolean,
): string[] {
  const reachesSecondaries = (zone: Zone): boolean =>
    !isLocal && (isPrimary(zone) || loop.signing.factsOf(zone.apex) !== null);

  const { desired } = servingConfiguration(loop.core);
  const isConcerned = createPolicyTest(desired, new Map(subjects.map((id) => [id, "down"])));
  return listFlattenedZones(desired.zones)
    .filter(
      (zone) =>
        !reachesSecondaries(zone) && [...listSteeredPolicyIds(zone.steered)].some(isConcerned),
    )
    .map(({ apex }) => apex);
}

/**
 * Returns a test for whether the orders change which endpoints a policy withholds from secondaries.
 */
function createPolicyTest({ pools, policies }: DesiredState, orders: Orders) {
  const results = new Map<string, boolean>();
  const listWithheld = (id: string, appliedOrders?: Orders) =>
    createFlattenedChoice({ pools, orders: appliedOrders }, indexById(policies), id)
      .listWithheld()
      .join();

  return (id: string): boolean => {
    if (!results.has(id)) results.set(id, listWithheld(id, orders) !== listWithheld(id));
    return results.get(id)!;
  };
}
