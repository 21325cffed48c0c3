// SPDX-License-Identifier: Apache-2.0
/**
 * Implements `azimuth steer add` on the server: steers a name in one step. It commits the resources
 * that name-plan.ts computes as a single change, which also deletes the name's address records.
 */

import { attempts } from "../../base/system/attempts.ts";
import type { Readable } from "../../reconciler/resources/read.ts";
import type { Resources } from "../../reconciler/resources/service.ts";
import type { ChangeOptions } from "../../reconciler/resources/types.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import type { NameRequest, NameResult } from "../../state/documents/schema-steered-name.ts";
import type { ResourceKey } from "../../steering/resource/overlay/keys.ts";
import { findValueInView, type Sections } from "../../steering/resource/overlay/view.ts";
import { openGazetteer } from "./gazetteer.ts";
import {
  buildSteeredNameChanges,
  resolveAddressRequest,
  resolvePoolRequest,
  type SteeredNameSpec,
} from "./name-plan.ts";
import { findPoolsWith } from "./pools.ts";
import {
  buildResourceResult,
  findChange,
  findSteeredNameKey,
  refusalReply,
  resourcesUnknownReply,
} from "./replies.ts";

/** A concurrent request may add the same map or POP. The next try then uses that one. */
const TRIES_MAX = 20;

export async function steerName(
  resources: Resources,
  request: NameRequest,
  { dryRun, ...options }: ChangeOptions & { readonly dryRun: boolean },
): Promise<Reply> {
  const gazetteer = await openGazetteer();
  const name = request.name.replace(/\.$/, "").toLowerCase();
  for await (const _ of attempts({ count: TRIES_MAX })) {
    resources.store.poll();
    const served = resources.served();
    if (served === null) return resourcesUnknownReply();

    // The request is checked before the zone, so that the user does not create a zone for a request
    // that has other errors.
    const { sections } = served.view;
    const spec = request.pool
      ? resolvePoolRequest(request, served)
      : resolveAddressRequest(request, name, sections, gazetteer);
    if ("refusal" in spec) return refusalReply(spec);

    const key = findNewNameKey(served, request.name);
    if ("status" in key) return key;

    const { policy, changes } = buildSteeredNameChanges(key, spec, sections, resources.isForced);
    const outcome = await (dryRun ? resources.dryRun : resources.change)(changes, {
      ...options,
      replacesRecords: true,
      shownPolicy: policy,
    });
    if ("refusal" in outcome && outcome.refusal.status === 412) continue;
    if ("refusal" in outcome) return refusalReply(outcome);

    const result = buildResourceResult(outcome);
    if ("status" in result) return result;

    const report = ("report" in outcome && outcome.report) || {};
    return jsonReply({
      ...result,
      name: key.id,
      policy,
      ...describeSteering(spec, sections, report),
      ...(!dryRun && findChange(resources.store.reader, key)),
    } satisfies NameResult);
  }
  return problemReply(503, "Too many concurrent changes: try again.");
}

function describeSteering(
  spec: SteeredNameSpec,
  sections: Sections,
  { continents = [], destinations = [] }: Partial<Pick<NameResult, "continents" | "destinations">>,
) {
  const { sharedPool, copiedPolicy } = spec;
  const addresses = spec.addresses.map(({ address }) => address);
  const offeredPools = sharedPool === undefined ? findPoolsWith(sections, addresses) : [];
  return {
    probe: spec.probe?.url ?? "",
    addresses: spec.addresses,
    continents,
    destinations,
    ...(sharedPool !== undefined && { sharedPool }),
    ...(copiedPolicy !== undefined && { copiedPolicy }),
    ...(offeredPools.length > 0 && { offeredPools }),
  };
}

function findNewNameKey(served: Readable, name: string): ResourceKey | Reply {
  const key = findSteeredNameKey(
    served,
    name,
    "name",
    ": add its zone first, with `azimuth zone add`",
  );
  if ("status" in key || findValueInView(served.view, key) === null) return key;
  const detail = `${name} is steered already: change its addresses with \`azimuth endpoint add ${name} ADDRESS@CITY\` or \`azimuth endpoint replace\`, or remove the name with \`azimuth steer remove\`.`;
  return problemReply(409, detail, [], [{ field: "name", detail, code: "already-steered" }]);
}
