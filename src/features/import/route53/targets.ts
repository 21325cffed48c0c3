// SPDX-License-Identifier: Apache-2.0
/**
 * Notes the aliases whose targets may have private addresses. Route 53 answers with these, whereas
 * Azimuth rejects them unless `allowAddresses` has their network. The import looks nothing up, so
 * it can only judge by the name of a target.
 */
import type { Route53Set } from "../../../dns/formats/route53.ts";
import { findTargetFamilies } from "../../../dns/formats/route53-plain.ts";
import { type Draft, normalizeImportedName, note, type Place } from "../draft.ts";
import type { RoutingContext } from "./routing.ts";

const INTERNAL = /(?:^|\.)(?:internal|vpce)-.*\.(?:amazonaws\.com(?:\.cn)?|on\.aws)\.$/;
/** Network load balancers have such names, whether they are internal or not. */
const UNMARKED = /\.elb\.[^.]+\.amazonaws\.com(?:\.cn)?\.$/;

const REMEDY = "add their network to allowAddresses";

export function notePrivateTargets(
  { draft, at, apex }: { readonly draft: Draft; readonly at: Place; readonly apex: string },
  sets: readonly Route53Set[],
  find: RoutingContext["find"],
): void {
  for (const { name: owner, type, alias } of sets) {
    if (alias === undefined || (type !== "A" && type !== "AAAA")) continue;
    if (findTargetFamilies(alias.target, find) !== null) continue;

    const [name, target] = [normalizeImportedName(owner), normalizeImportedName(alias.target)];
    if (INTERNAL.test(alias.target)) {
      const text = `${name}: ${target} has private addresses, which are not served until you ${REMEDY}`;
      note(draft, at, text, { kind: "lost", zone: apex, name });
    } else if (UNMARKED.test(alias.target)) {
      const text = `${name}: if ${target} is internal, it has private addresses: ${REMEDY}`;
      note(draft, at, text, { kind: "approximated", zone: apex, name });
    } else {
      const text = `aliases get only the public addresses of their targets; for private ones, ${REMEDY}`;
      note(draft, at, text, { kind: "none" });
    }
  }
}
