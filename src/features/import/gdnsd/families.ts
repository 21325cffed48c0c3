// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether the policy of a gdnsd resource with datacenters gets `families: together`, and
 * notes where its answers then differ.
 *
 * gdnsd takes both address families from one datacenter, and counts a datacenter as down if one of
 * its families is.
 */
import { type Draft, note } from "../draft.ts";
import type { Lines, Member, Stage } from "./sets.ts";

/** Whether the policy gets `families: together`. `source` names the resource in notes. */
export function keepsFamiliesTogether(
  draft: Draft,
  source: string,
  { at, skip }: Lines,
  stages: readonly Stage[],
): boolean {
  const addNote = (text: string): void => note(draft, at, `${source}: ${text}`);
  if (skip) return false;
  if (stages.some(hasUnevenFamilies)) {
    addNote(
      "clients near a datacenter without IPv6 get IPv6 addresses of the next one that has some",
    );
    return false;
  }

  // Families with different service types are in two pools, and with `together` only the first pool
  // would serve.
  if (stages.some(({ members }) => familiesOf(members) === "6")) {
    if (stages.some(({ members }) => familiesOf(members).includes("4"))) {
      addNote("IPv4 and IPv6 fail over separately, so they may come from different datacenters");
    }
    return false;
  }

  if (stages.some(({ members, probes }) => probes.length > 0 && familiesOf(members) === "46")) {
    const when = "if a datacenter loses one address family and no other datacenter has both up";
    addNote(`${when}, Azimuth answers with the addresses that are up, gdnsd with one datacenter`);
  }
  return true;
}

/**
 * Whether datacenters that are chosen by distance differ in their address families. `together`
 * would then choose the nearest one that has both, even for IPv4.
 */
function hasUnevenFamilies({ members }: Stage): boolean {
  const placed = members.filter(({ place }) => place !== undefined);
  return new Set([...Map.groupBy(placed, ({ place }) => place).values()].map(familiesOf)).size > 1;
}

function familiesOf(members: readonly Member[]): "" | "4" | "6" | "46" {
  const v4 = members.some((member) => member.v4 !== undefined) ? "4" : "";
  const v6 = members.some((member) => member.v6 !== undefined) ? "6" : "";
  return `${v4}${v6}`;
}
