// SPDX-License-Identifier: Apache-2.0
/**
 * Learns where the users of DNS resolvers are located. A browser has its resolver look up a unique
 * name and then reports that name, which links the two (src/steering/planning/resolvers.ts). The
 * results are written to the resolver list of each map with `resolvers: learned`, and the map is
 * compiled again when its list changes.
 *
 * The lists survive a restart. An entry is removed RETENTION_DAYS after it was last confirmed.
 */

import { existsSync } from "node:fs";
import { stripProvider } from "../../base/common/provider-region.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { writePieces } from "../../state/files/write-file.ts";
import { parseLocation } from "../../steering/geo/location.ts";
import { printPrefix } from "../../steering/geo/prefix.ts";
import { networkAround } from "../../steering/geo/resolvers.ts";
import {
  createResolvers,
  listResolverPlaces,
  noteResolverQuery,
  noteResolverUser,
  type ResolverPlace,
} from "../../steering/planning/resolvers.ts";
import { createUserLocator } from "./users.ts";

/** Time between writes of the lists, since each one causes a map to be compiled. Milliseconds. */
const WRITE_MS = 600_000;
/**
 * Time between checks for the first result, which is written at once to show that learning works.
 * Milliseconds.
 */
const FIRST_MS = 5000;
const RETENTION_DAYS = 7;
const DAY_MS = 86_400_000;
/** The largest list that is read. Octets. */
const SIZE_MAX = 4 * 1024 * 1024;

export interface ResolverService {
  /**
   * Records that a resolver has queried a name below the agent domain. `client` is its address, as
   * in a PacketSlot.
   */
  asked(name: string, client: Uint8Array): void;
  /** Records that the browser at this valid address caused the query for that name. */
  reported(name: string, client: string): void;
  tick(): void;
}

export interface ResolverServiceOptions {
  readonly loop: Pick<Loop, "core" | "feed" | "publisher">;
  readonly log: Log;
  /** Milliseconds of the monotonic clock. */
  readonly now: () => number;
}

export function createResolverService(options: ResolverServiceOptions): ResolverService {
  const { loop, log, now } = options;
  const table = createResolvers();
  const locateUser = createUserLocator(loop.publisher);
  let writtenAt = now();
  let checkedAt = now();
  let hasPlaces = false;

  const updateList = (places: readonly ResolverPlace[], map: string, file: string): void => {
    const placesOfMap = places.filter((place) => place.map === map);
    try {
      const before = existsSync(file) ? readRegular(file, SIZE_MAX) : new Uint8Array(0);
      if (typeof before === "string") throw new Error(before);
      const text = new TextDecoder().decode(before);
      const next = mergeResolverList(text, placesOfMap, Date.now());
      if (next === text) return;

      writePieces(file, [new TextEncoder().encode(next)]);
      loop.feed({ kind: "files-changed", now: now(), zones: [], maps: [map] });
    } catch (error) {
      log.error({ file, reason: reasonOf(error) }, "the list of resolvers could not be updated");
    }
  };

  return {
    asked(name, octets) {
      const family = octets.length === 4 ? 4 : 6;
      noteResolverQuery(table, name, printPrefix(networkAround({ family, octets })), now());
    },
    reported(name, address) {
      const { network, regions } = locateUser(address);
      const places = regions
        .map(({ map, region }) => ({ map, path: stripProvider(region) }))
        .filter(({ path }) => parseLocation(path) !== null);
      noteResolverUser(table, name, network, places, now());
    },
    tick() {
      // The lists are written every WRITE_MS. While there are no results, a check every FIRST_MS
      // also writes them as soon as the first one appears.
      const isDue = now() >= writtenAt + WRITE_MS;
      if (!isDue && (hasPlaces || now() < checkedAt + FIRST_MS)) return;

      checkedAt = now();
      const places = listResolverPlaces(table, now());
      if (!isDue && places.length === 0) return;

      hasPlaces = places.length > 0;
      writtenAt = now();
      for (const { id, resolverFile, learnsResolvers } of loop.core.desired.maps) {
        if (learnsResolvers) updateList(places, id, resolverFile!);
      }
    },
  };
}

/**
 * Merges new places into the text of a list, and drops expired lines. A line is
 * `network,location,day`, with the day of the last confirmation.
 */
export function mergeResolverList(
  before: string,
  places: readonly Pick<ResolverPlace, "network" | "path">[],
  unixMs: number,
): string {
  const formatDay = (ms: number): string => new Date(ms).toISOString().slice(0, 10);
  const oldest = formatDay(unixMs - RETENTION_DAYS * DAY_MS);

  const rows = new Map<string, string>();
  for (const line of before.split("\n")) {
    const [network = "", , confirmed = ""] = line.split(",");
    // Days in ISO form compare correctly as texts.
    if (confirmed > oldest) rows.set(network, line);
  }
  for (const { network, path } of places)
    rows.set(network, `${network},${path},${formatDay(unixMs)}`);

  return [...rows.values()]
    .sort()
    .map((line) => `${line}\n`)
    .join("");
}
