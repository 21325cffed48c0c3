// SPDX-License-Identifier: Apache-2.0
/**
 * CNAME records whose target a change removes. The table has no index of their targets, so they are searched, and
 * the search is bounded. The lines are warnings and refuse nothing.
 */
import { listText } from "../../base/common/list-text.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { nodesWithType } from "../../serving/table/flattened.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";

/** Owners in one line. */
const NAMED_MAX = 5;
/** Zones, shards and CNAME records that one search reads. The control thread does nothing else meanwhile. */
const STEPS_MAX = 20_000;

/** `apexes`: the zones to search, the likeliest first. `describeHarm` gives the text for a target. */
export function findDanglingCnames(
  views: TableViews,
  root: number,
  apexes: Iterable<string>,
  ended: ReadonlySet<string>,
  describeHarm = (target: string): string =>
    `all clients get no address, because the CNAME target ${target} has none left`,
): string[] {
  const ownersByTarget = new Map<string, string[]>();
  for (const cname of listCnames(views, root, apexes).take(STEPS_MAX)) {
    if (cname !== null && ended.has(cname.target))
      getOrCompute(ownersByTarget, cname.target, () => []).push(cname.owner);
  }

  return Array.from(
    ownersByTarget,
    ([target, owners]) => `${listText(owners.sort(), NAMED_MAX)}: ${describeHarm(target)}`,
  ).sort();
}

/** Gives null for each zone and shard, so that those without a CNAME count as steps too. */
function* listCnames(views: TableViews, root: number, apexes: Iterable<string>) {
  for (const apex of apexes) {
    yield null;
    const zone = sourceZone(views, root, nameFromText(apex)!);
    for (const ref of zone?.shardRefs ?? []) {
      yield null;
      for (const { name, rrsets } of nodesWithType(views, ref, zone!.apex, Type.CNAME)) {
        // A steered CNAME has no record.
        const [target] = rrsets.get(Type.CNAME)?.rdatas ?? [];
        yield target ? { owner: nameToText(name), target: nameToText(lowerName(target)) } : null;
      }
    }
  }
}
