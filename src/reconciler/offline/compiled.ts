// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles a configuration as a server does, but without a server: the same jobs, core and
 * publisher work on separate memory, in one call. The time is an argument, and nothing is probed.
 */

import { join, resolve } from "node:path";
import { policyText } from "../../base/common/alias-id.ts";
import { append } from "../../base/common/append.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { sizeOf } from "../../base/system/file.ts";
import { createMemory, type Memory } from "../../runtime/dataplane/memory.ts";
import { writePlans } from "../../runtime/dataplane/plan-writer.ts";
import { createPublisher, type Publisher } from "../../runtime/dataplane/publisher.ts";
import { budgetFaults } from "../../serving/sign/budget.ts";
import { findCheckoutBounds, findRevisionBounds } from "../../state/config/bounds.ts";
import { isCheckoutFile } from "../../state/config/checkout.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import { type Loaded, loadConfig } from "../../state/config/load.ts";
import { signingOf } from "../../state/config/node/section.ts";
import { type UpdatesFinder, updatesFinder } from "../../state/files/updates-file.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { onlyAllowed } from "../../steering/discovery/addresses.ts";
import { applyPeriods, plannedEnds } from "../../steering/resource/periods.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { hasOwnFile, isPrimary, verifiesZonemd } from "../../steering/resource/roles.ts";
import type { DesiredState, GeoMap } from "../../steering/resource/types.ts";
import { downloadedFile } from "../compile/builtin-map.ts";
import { compileMap } from "../compile/map.ts";
import type { StoreJob } from "../compile/stored-rows.ts";
import { compileZone } from "../compile/zone.ts";
import { createCore, step } from "../core/core.ts";
import type { ControlEffect } from "../core/effect.ts";
import type { ControlEvent } from "../core/event.ts";
import { type ControlCore, isAwaited } from "../core/state.ts";
import { storedLookups, withLookups } from "../desired/stored-lookups.ts";
import { withStored } from "../desired/stored-steering.ts";
import { type Aliases, createAliases } from "../jobs/aliases.ts";
import { freeMaps, publishEffect } from "../jobs/publish.ts";
import { fileFaults } from "../reload/certificates.ts";
import { expiryFaults } from "../reload/expiries.ts";
import { findPresentFileFaults, withoutAbsentFiles } from "./checkout-check.ts";

export interface Compiled {
  readonly loaded: Loaded;
  readonly core: ControlCore;
  readonly memory: Memory;
  readonly publisher: Publisher;
  /** What else happens to it, such as a forced state. */
  feed(event: ControlEvent): void;
  /** Adds the hidden policies that the ALIAS records of its zones need. */
  withAliases(state: DesiredState): DesiredState;
}

export interface CompileOptions {
  /** UNIX time, for rows that are in service for a time only; now unless given. */
  readonly atMs?: number | undefined;
  /** With the sections that the servers of a cluster share. */
  readonly served?: boolean | undefined;
  /** For servers at other places, which check their own files. */
  readonly anywhere?: boolean;
  /**
   * Files that stand for those that maps name. Then only zones with steered names are compiled, as others
   * do not depend on any.
   */
  readonly databases?: ReadonlyMap<string, string> | undefined;
  /** As for ZoneJob. */
  readonly isCheck?: boolean;
  /** As if all probes passed; otherwise endpoints with probes are not confirmed yet. */
  readonly allUp?: boolean;
  /** With the changes by API of this state folder, and not those of its own. */
  readonly stateFolder?: string | undefined;
  /** Which files may be read and quoted. Default: by the kind of the configuration. */
  readonly bounds?: FileBounds | undefined;
  /** Stands for the file of every zone. */
  readonly zoneText?: Uint8Array;
}

/** Loads and compiles everything, with the changes by API; null if the configuration itself has errors. */
export function compileAll(
  config: string,
  options: CompileOptions = {},
): {
  compiled: Compiled | null;
  faults: readonly Fault[];
} {
  const { served = false, anywhere = false } = options;
  const isCheckout = anywhere || (!served && isCheckoutFile(config));
  const ofCheckout = options.bounds ?? findCheckoutBounds(config);
  const how = { defaultCountryFile: defaultCountryFile(), served, anywhere, isCheckout };
  const read = loadConfig(resolve(config), { ...how, bounds: ofCheckout });
  if (read.value === null) return { compiled: null, faults: read.faults };

  const bounds = ofCheckout ?? findRevisionBounds(read.value);
  const { stateFolder = read.value.node.stateFolder } = options;
  const stored = anywhere ? null : withStored(config, read.value, stateFolder);
  const written = stored?.state ?? read.value.state;
  const found = withLookups(resolve(config), written, read.value.node, stateFolder);
  const loaded = { ...read.value, state: found.state };
  const ofFiles = isCheckout ? findPresentFileFaults(loaded, bounds) : fileFaults(loaded);
  const maps = anywhere ? loaded.state.maps.map((map) => withoutAbsentFiles(map, bounds)) : null;
  const present = maps === null ? loaded : { ...loaded, state: { ...loaded.state, maps } };
  const { compiled, faults } = compileLoaded(present, { ...options, bounds });
  // The files alone are within the budget, or they would not have been loaded.
  const { variantsMax } = signingOf(loaded.node);
  const excess = loaded.lacksNode ? [] : budgetFaults(loaded.state, variantsMax, loaded.placeOf);
  return {
    compiled: anywhere ? { ...compiled, loaded } : compiled,
    faults: [
      ...read.faults,
      ...(stored?.faults ?? []),
      ...(anywhere ? [] : found.faults),
      ...excess,
      ...ofFiles,
      ...(isCheckout ? [] : expiryFaults(loaded.node, ofFiles)),
      ...faults,
    ],
  };
}

export function compileLoaded(
  given: Loaded,
  options: CompileOptions,
): { compiled: Compiled; faults: readonly Fault[] } {
  const { atMs = Date.now(), databases, allUp = false, isCheck = false, zoneText } = options;
  const wanted = databases === undefined ? given : onlySteered(given);
  const loaded = allUp ? withoutProbes(wanted) : wanted;
  const faults: Fault[] = [];
  const memory = createMemory(loaded.node.limits.tableMiB);
  const publisher = createPublisher(memory);
  const core = createCore();
  const updatesOf = updatesFinder(loaded.node.stateFolder);
  const sources = {
    store: zoneText ? undefined : storeOf(options.stateFolder ?? loaded.node.stateFolder),
    updatesOf,
    isCheck,
    zoneText,
    bounds: options.bounds,
    placeOf: loaded.placeOf,
    databases: databases ?? new Map(),
  };
  const feed = (first: ControlEvent): void => {
    const queue = [first];
    // It grows meanwhile. Taking events out at the front would move all others, each time.
    for (const event of queue) {
      for (const effect of step(core, event)) {
        append(queue, carryOut(core, publisher, effect, sources, faults));
      }
    }
  };
  const { state } = applyPeriods(loaded.state, atMs);
  const ends = plannedEnds(state, atMs, 0);
  feed({ kind: "configured", now: 0, state, ends, tableInForce: false });
  const aliases = createAliases(core, () => publisher.image, 0);
  for (const { zone, waiting } of core.zones.waiting.values()) {
    const refusal = aliases.admit(zone.apex, waiting!.policies);
    if (refusal === null) aliases.touch(zone.apex, waiting!.policies);
    else faults.push(refusal);
  }
  const stored = storedLookups(options.stateFolder ?? loaded.node.stateFolder);
  const world = {
    find: onlyAllowed(stored, state.allowAddresses),
    failureOf: () => null,
    nowMs: atMs,
  };
  const withAliases = (plain: DesiredState) => aliases.expand(plain, world);
  // The subnets of regions come from maps that are in the table, so there may be two rounds.
  for (let round = 0; round < 2 && aliases.isOutdated(atMs); round += 1) {
    feed({ kind: "configured", now: 0, state: withAliases(state), ends, tableInForce: false });
  }
  append(faults, brokenAliases(core, aliases));
  return { compiled: { loaded, core, memory, publisher, feed, withAliases }, faults };
}

function brokenAliases({ zones }: ControlCore, aliases: Aliases): Fault[] {
  return [...aliases.zones].flatMap(([apex, ids]) => {
    const details = ids.flatMap((id) => {
      const { kind, notes } = aliases.resolved().get(id)!;
      return kind === "broken" ? `${policyText(id)} in ${apex}: ${notes[0]}` : [];
    });
    const place = { file: zones.get(apex)!.zone.file, line: 0, column: 0 };
    return [...new Set(details)].map((detail) => fault("ZONE_ALIAS_TARGET", place, detail));
  });
}

/** A user who may not look into the state folder can still check the files. */
function storeOf(stateFolder: string): StoreJob | undefined {
  return sizeOf(join(stateFolder, STORE_FILE)) > 0 ? { stateFolder } : undefined;
}

interface Sources {
  readonly store: StoreJob | undefined;
  readonly updatesOf: UpdatesFinder;
  readonly isCheck: boolean;
  readonly zoneText: Uint8Array | undefined;
  readonly bounds: FileBounds | undefined;
  /** The core does not know where a map is configured, and its faults are to say so. */
  readonly placeOf: PlaceOf;
  readonly databases: ReadonlyMap<string, string>;
}

/** One effect, at once; what it reports comes back as events. */
function carryOut(
  core: ControlCore,
  publisher: Publisher,
  effect: ControlEffect,
  { store, updatesOf, isCheck, zoneText, bounds, placeOf, databases }: Sources,
  faults: Fault[],
): ControlEvent[] {
  if (effect.kind === "compile-zones") {
    return effect.zones.map((zone) => {
      const result = compileZone({
        ...zone,
        ...(zoneText && { octets: zoneText }),
        bounds: hasOwnFile(zone) ? bounds : undefined,
        isSecondary: !isPrimary(zone),
        verifiesZonemd: verifiesZonemd(zone),
        isCheck,
        known: null,
        store: isPrimary(zone) ? store : undefined,
        updates: updatesOf(zone),
        tableOctets: publisher.memory.shared.table.byteLength,
      });
      if (!isAwaited(core, result)) append(faults, result.faults);
      return { kind: "zone-compiled", now: 0, ...result };
    });
  }
  if (effect.kind === "compile-map") {
    const place = placeOf(["maps", effect.map.id], "key");
    const map = withDatabases(effect.map, databases);
    const result = compileMap({ ...effect, map, place, bounds });
    append(faults, result.faults);
    return [{ kind: "map-compiled", now: 0, ...result }];
  }
  if (effect.kind === "write-plans") writePlans(publisher, effect.groups, effect.rows);
  if (effect.kind === "call-again") return [{ kind: "turn-ended", now: 0 }];
  if (effect.kind !== "publish") return [];
  const done = publishEffect(publisher, effect);
  if ("epoch" in done) freeMaps(effect);
  const found = "epoch" in done ? [] : done;
  append(faults, found);
  return [{ kind: "publication-done", now: 0, faults: found }];
}

function onlySteered(loaded: Loaded): Loaded {
  const zones = loaded.state.zones.filter(({ steered }) => steered.length > 0);
  return { ...loaded, state: { ...loaded.state, zones } };
}

/** What is not probed counts as up. */
function withoutProbes(loaded: Loaded): Loaded {
  const pools = loaded.state.pools.map((pool) => ({ ...pool, probes: [] }));
  return { ...loaded, state: { ...loaded.state, pools } };
}

function withDatabases(map: GeoMap, databases: ReadonlyMap<string, string>): GeoMap {
  const fileOf = (file: string): string => databases.get(file) ?? file;
  const { cityFile, countryFile, asnFile } = map;
  return {
    ...map,
    cityFile: map.isBuiltin ? (databases.get(downloadedFile(map)) ?? "") : fileOf(cityFile),
    countryFile: fileOf(countryFile),
    asnFile: fileOf(asnFile),
    ...(map.feedFiles && { feedFiles: map.feedFiles.map(fileOf) }),
  };
}
