// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes ALIAS records as policy ids, and decodes them. An ALIAS is answered by a hidden policy
 * for each address family, with an id such as `~alias:AAAA:300::lb.cdn.example.`.
 *
 * An id contains the whole record, so the table needs no other copy of it, and zones with equal
 * records share a policy. Ids of the configuration contain no `~`, and sort before these. Names are
 * escaped, because a slash would mark a branch.
 */

/** The id of the hidden POP and of the hidden map. Those of hidden policies and pools begin with it. */
export const HIDDEN_ID = "~alias";

export const ALIAS_TYPES = ["A", "AAAA"] as const;

/**
 * The most distinct ALIAS records in one zone, and in all zones. Equal records share their
 * policies, and count once.
 */
export const ZONE_ALIASES_MAX = 2000;
export const ALIASES_MAX = 20_000;

/** The locations for which a target is looked up separately. */
export interface AliasRegions {
  readonly map: string;
  /** Without `subnet`, one is taken from the map. */
  readonly regions: readonly { readonly location: string; readonly subnet?: string }[];
}

/** One address family of an ALIAS record. */
export interface Alias {
  readonly type: (typeof ALIAS_TYPES)[number];
  readonly ttlSecs: number;
  /** Absolute, text form, lower case. */
  readonly target: string;
  readonly by?: AliasRegions | undefined;
}

/** What a change of records means for ALIAS records. Names are absolute, in text form and lower case. */
export interface AliasEffects {
  /** Names that had addresses, and give none afterwards. */
  readonly ended: Set<string>;
  /** Names whose zone leaves this server. They may be served elsewhere. */
  readonly unserved: Set<string>;
  /** By owner: the new target of an ALIAS. Null if the record is gone, or its target is known to be missing. */
  readonly targets: Map<string, string | null>;
}

/** Whether a policy, pool, endpoint, POP or map exists only for ALIAS records. */
export function isHidden(id: string): boolean {
  return id.startsWith(HIDDEN_ID);
}

export function aliasId({ type, ttlSecs, target, by }: Alias): string {
  const regions = by?.regions.map(({ location, subnet }) =>
    (subnet === undefined ? [location] : [location, subnet]).map(encodeURIComponent).join("="),
  );
  const places = by === undefined ? "" : [by.map, ...regions!].join();
  return [HIDDEN_ID, type, ttlSecs, places, encodeURIComponent(target)].join(":");
}

/** Decodes the id of an ALIAS policy. Returns null for any other policy. */
export function aliasOf(id: string): Alias | null {
  if (!isHidden(id)) return null;
  const [, type, ttl, places = "", name = ""] = id.split(":");
  const alias = {
    type: type as Alias["type"],
    ttlSecs: Number(ttl),
    target: decodeURIComponent(name),
  };
  if (places === "") return alias;

  const [map, ...rows] = places.split(",");
  const regions = rows.map((row) => {
    const [location, subnet] = row.split("=").map(decodeURIComponent);
    return subnet === undefined ? { location: location! } : { location: location!, subnet };
  });
  return { ...alias, by: { map: map!, regions } };
}

/** Returns the name under which a policy is shown to the operator. */
export function policyText(id: string): string {
  const alias = aliasOf(id);
  return alias === null ? id : `ALIAS ${alias.target}`;
}
