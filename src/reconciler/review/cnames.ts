// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the CNAME records whose target a change removes. The table has no index of CNAME targets,
 * so the zones are searched, up to a limit. The resulting lines are warnings and never refuse a
 * change.
 */
import { listText } from "../../base/common/list-text.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { nodesWithType } from "../../serving/table/flattened.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";

/** The most owner names that one line lists. */
const NAMED_MAX = 5;
/**
 * The most zones, shards and CNAME records that one search reads. The search blocks the control
 * thread.
 */
const STEPS_MAX = 20_000;

/** `apexes`: the zones to search, the likeliest first. `describeHarm` gives the text for a target. */
export function findDanglingCnames(
  views: TableViews,
  root: number,
  apexes: Iterable<string>,
  lostTargets: ReadonlySet<string>,
  describeHarm = (target: string): string =>
    `all clients get no address, because the CNAME target ${target} has none left`,
): string[] {
  const ownersByTarget = new Map<string, string[]>();
  for (const cname of listCnames(views, root, apexes).take(STEPS_MAX)) {
    if (cname !== null && lostTargets.has(cname.target))
      getOrCompute(ownersByTarget, cname.target, () => []).push(cname.owner);
  }

  return Array.from(
    ownersByTarget,
    ([target, owners]) => `${listText(owners.sort(), NAMED_MAX)}: ${describeHarm(target)}`,
  ).sort();
}

/**
 * Yields the CNAME records. It also yields null for each zone and shard, so that those without a
 * CNAME count as steps too.
 */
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
