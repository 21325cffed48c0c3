// SPDX-License-Identifier: Apache-2.0
/**
 * Implements `azimuth relearn` on the server: checks the request to forget learned latencies,
 * stores it as an order for all servers, and lists the results that it removes.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import type { ControlStore } from "../../reconciler/desired/store.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { Forgotten, RelearnRequest } from "../../state/documents/schema-learning.ts";
import { clientSources } from "../../steering/geo/latency.ts";
import { isSelected, isWithin, type Selection } from "../../steering/learn/forgetting.ts";
import { policyOfBranch } from "../../steering/resource/shares.ts";
import type { ForgetOrders } from "./forget-orders.ts";
import { listPolicyPops } from "./learning.ts";
import type { SharedLatencies } from "./shared.ts";

/** A whole policy can have thousands of results. */
const LISTED_MAX = 1000;

export interface RelearnParts {
  readonly core: Loop["core"];
  readonly store: Pick<ControlStore, "commit">;
  readonly orders: ForgetOrders;
  /** Null on a single server, which uses its own measurements. */
  readonly shared: SharedLatencies | null;
}

interface Refusal {
  readonly status: 404 | 503;
  readonly detail: string;
}

export async function relearn(
  { core, store, orders, shared }: RelearnParts,
  request: RelearnRequest,
): Promise<{ readonly forgotten: Forgotten } | Refusal> {
  const selection = selectResults(core, request);
  if ("status" in selection) return selection;

  let results: Forgotten["results"] = [];
  const committed = await store.commit<never>(() => {
    results = listResults(core).filter((result) => isSelected(selection, result));
    const writes = [orders.put(selection), ...(shared?.removeSelected(selection) ?? [])];
    return { transaction: { reads: [], writes } };
  });
  if (committed.kind === "unavailable")
    return { status: 503, detail: `The order could not be stored: ${committed.reason}` };

  const unserved = committed.kind === "done" ? committed.unserved : [];
  const forgotten = {
    count: results.length,
    results: results.slice(0, LISTED_MAX),
    pending: unserved.map(({ name, reason }) => ({ name, reason })),
  };
  return { forgotten };
}

function selectResults(
  core: Loop["core"],
  { policy, region, pop }: RelearnRequest,
): Selection | Refusal {
  const refuse = (detail: string): Refusal => ({ status: 404, detail });
  if (pop !== undefined && !core.desired.pops.some(({ id }) => id === pop))
    return refuse(`There is no POP ${JSON.stringify(pop)}.`);

  let selection: Selection = { region, pops: pop === undefined ? undefined : [pop] };
  if (policy !== undefined) {
    const records = [...core.policies].flatMap(([id, record]) =>
      [id, policyOfBranch(id)].includes(policy) ? record : [],
    );
    if (records.length === 0) return refuse(`There is no policy ${JSON.stringify(policy)}.`);

    const pops = [...new Set(records.flatMap(listPolicyPops))];
    if (pop !== undefined && !pops.includes(pop))
      return refuse(`Policy ${policy} has no endpoint at POP ${pop}.`);

    const maps = [...new Set(records.map(({ structure }) => structure.policy.map))];
    selection = { maps, region, pops: selection.pops ?? pops };
  }

  if (region === undefined) return selection;
  const isKnown = (selection.maps ?? [...core.maps.keys()]).some((map) =>
    core.maps.get(map)?.regions.some(({ name }) => isWithin(name, region)),
  );
  return isKnown
    ? selection
    : refuse(`There is no region ${JSON.stringify(region)}. azimuth learning --all lists them.`);
}

function listResults({ measured }: Loop["core"]): Forgotten["results"] {
  const results: Forgotten["results"] = [];
  for (const source of clientSources) {
    for (const [map, pairs] of measured[source]) {
      for (const [pair, ms] of isHidden(map) ? [] : pairs) {
        // The name of a city may have spaces.
        const separator = pair.lastIndexOf(" ");
        results.push({
          map,
          region: pair.slice(0, separator),
          pop: pair.slice(separator + 1),
          source,
          ms,
        });
      }
    }
  }
  return results.sort((a, b) => a.region.localeCompare(b.region) || a.ms - b.ms);
}
