// SPDX-License-Identifier: Apache-2.0
/**
 * Converts two settings of a zone or template in a knot.conf: the forwarding of updates, and
 * ZONEMD.
 */
import { type Draft, type DraftZone, noteZoneSetting } from "../draft.ts";
import { omitEmptyZoneLists } from "../draft-zones.ts";
import { convertKnotAccess, convertKnotServers, type KnotNames } from "./acl.ts";
import { type Item, isOn, readLastValue } from "./text.ts";

type Items = ReadonlyMap<string, Item>;

/** Azimuth tries the primaries in their order, so `ddns-master` becomes the first. */
export function convertForwarding(
  names: KnotNames,
  apex: string,
  items: Items,
  primaries: readonly string[],
): DraftZone {
  const { draft } = names;
  const allowUpdateForwarding = convertKnotAccess(names, apex, items.get("acl"), "forward");
  if (allowUpdateForwarding.length === 0) return { primaries };

  const master = items.get("ddns-master");
  const updatePrimaries =
    master && readLastValue({ items }, "ddns-master") ? convertKnotServers(names, master) : [];
  if (
    master &&
    !(updatePrimaries.length > 0 && updatePrimaries.every((id) => primaries.includes(id)))
  ) {
    noteZoneSetting(
      draft,
      master.at,
      apex,
      "updates are refused: ddns-master is not a primary of it",
    );
    return { primaries };
  }

  const text = "updates are forwarded with the client's key, which its primaries must allow";
  noteZoneSetting(draft, items.get("acl")!.at, apex, text);
  return {
    primaries: [...new Set([...updatePrimaries, ...primaries])],
    ...omitEmptyZoneLists({ allowUpdateForwarding }),
  };
}

export function convertZonemd(draft: Draft, apex: string, items: Items): Pick<DraftZone, "zonemd"> {
  const digestMode = readLastValue({ items }, "zonemd-generate").toLowerCase() || "none";
  const generates = digestMode.startsWith("zonemd-");
  if (digestMode !== "none" && digestMode !== "zonemd-sha384") {
    const result = generates ? "becomes SHA-384" : "is not mapped";
    noteZoneSetting(
      draft,
      items.get("zonemd-generate")!.at,
      apex,
      `zonemd-generate ${digestMode} ${result}`,
    );
  }

  let verifies = isOn(readLastValue({ items }, "zonemd-verify"));
  // The import removes the signatures from such a file, and the digest covers them.
  if (
    verifies &&
    isOn(readLastValue({ items }, "dnssec-signing")) &&
    !items.get("master")?.values.length
  ) {
    const text = "zonemd-verify is not mapped, because Azimuth signs the zone";
    noteZoneSetting(draft, items.get("zonemd-verify")!.at, apex, text);
    verifies = false;
  }

  if (verifies) return { zonemd: generates ? "both" : "verify" };
  return generates ? { zonemd: "generate" } : {};
}
