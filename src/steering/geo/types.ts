// SPDX-License-Identifier: Apache-2.0
/**
 * The input and output types of building (*folding*) a map. The input is a geographic database and
 * the operator's rules. The output divides the IPv4 and IPv6 address spaces into networks, each in
 * one region.
 *
 * The data is in flat typed arrays, not in one object per network: a city database has five million
 * networks, and arrays pass between threads without copying each one.
 */

/** Clients that one map does not distinguish. */
export interface Region {
  /**
   * Such as `EU/DE/BE`, `net/office` or `asn/cdn`. Clients that no layer covers are in `default`.
   */
  readonly name: string;
  /**
   * The location path that policies match. For a rule's region it is that of its place, or "" if
   * unknown.
   */
  readonly location: string;
  /**
   * The same path with the subdivision's name instead of its code, or the reverse. A policy may use
   * either.
   */
  readonly alias?: string;
  /** Degrees, or null if unknown. */
  readonly latitude: number | null;
  readonly longitude: number | null;
  /** No place is known for this rule, so it has that of the region `default`. */
  readonly isUnplaced?: true;
  /** Its IPv4 addresses, in units of 256: a first estimate of its number of clients. */
  readonly addresses?: number;
  /** Its distances follow the cables (routes.ts) instead of the great circle. */
  readonly isRouted?: true;
  /** For the region of a large provider: the name of the region that it was split from. */
  readonly parent?: string;
}

/**
 * A map ready for the table. Networks are sorted, disjoint and cover the whole space; equal
 * neighbours are merged to the largest aligned networks.
 */
export interface FoldedMap {
  /** Sorted by name. Leaves refer to a region by its index here. */
  readonly regions: readonly Region[];
  /** First address of each IPv4 network. */
  readonly v4Starts: Uint32Array;
  /**
   * One packed *leaf* for each network: region | prefix length << 16 | layer << 24. The layer shows
   * which source assigned the region; see leafLayers of src/base/layout/table.ts.
   */
  readonly v4Leaves: Uint32Array;
  /** First address of each IPv6 network: bits 0..31 and 32..63. None is longer than /64. */
  readonly v6High: Uint32Array;
  readonly v6Low: Uint32Array;
  readonly v6Leaves: Uint32Array;
}

/** A record of a geographic database. Empty strings, nulls and 0 mean unknown. */
export interface GeoRecord {
  /** AF AN AS EU NA OC SA. */
  readonly continent: string;
  /** ISO 3166-1 alpha-2, upper case. */
  readonly country: string;
  /** ISO 3166-2 without the country, or the name where the database has no code. */
  readonly subdivision: string;
  /**
   * The subdivision's name, if the database has it beside the code. Policies may use it as an
   * alias.
   */
  readonly subdivisionName?: string;
  /** English name. */
  readonly city: string;
  /** Degrees. */
  readonly latitude: number | null;
  readonly longitude: number | null;
  readonly asn: number;
}

/**
 * The complete content of a database. In each family the networks are sorted, disjoint and aligned,
 * and the database knows nothing about the gaps. IPv4 space that is embedded in IPv6 appears only
 * as IPv4.
 */
export interface WalkedDatabase {
  readonly databaseType: string;
  /** When the database was built, in UNIX time. 0 if unknown. */
  readonly buildEpochSecs: number;
  /** Some names of top-level fields of its records, for messages about missing fields. */
  readonly fields?: readonly string[];
  /** One record for each distinct offset in the data section that a network points to. */
  readonly records: readonly GeoRecord[];
  /**
   * The networks of each family are in parallel arrays: first address, prefix length and record.
   */
  readonly v4Starts: Uint32Array;
  readonly v4Lengths: Uint8Array;
  /** Index into `records`. */
  readonly v4Records: Uint32Array;
  /** Bits 0..31 and 32..63. No network is longer than /64. */
  readonly v6High: Uint32Array;
  readonly v6Low: Uint32Array;
  readonly v6Lengths: Uint8Array;
  readonly v6Records: Uint32Array;
}

/** The fields of a POP that are needed to place a rule there. */
export interface PlacedPop {
  readonly id: string;
  readonly latitude: number;
  readonly longitude: number;
  /** ISO 3166-1 alpha-2, "" if not set. */
  readonly country?: string;
}

/** An operator's rule on prefixes or on ASNs, as far as a map needs it. */
export interface PlacedRule {
  readonly name: string;
  /** A location path or a POP's id. If null, the location of most of its addresses is used. */
  readonly location: string | null;
  /** Degrees. If both are given, they override the coordinates of `location`. */
  readonly latitude: number | null;
  readonly longitude: number | null;
}

/**
 * The part of a map's configuration that is needed to build it. `GeoMap` of src/steering/resource
 * has this shape, but this folder may not import it.
 */
export interface MapRules {
  readonly id: string;
  readonly granularity: "continent" | "country" | "subdivision" | "city";
  readonly networks: readonly (PlacedRule & { readonly prefixes: readonly string[] })[];
  readonly asns: readonly (PlacedRule & { readonly asns: readonly number[] })[];
  /** The location path of clients that no layer covers. "" for none. */
  readonly defaultLocation: string;
  /** Large providers get regions of their own. */
  readonly splitsProviders?: true;
}
