// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles a configuration without a server, for commands such as `check`, `explain` and `what-if`.
 * It runs the same compilers, core and publisher as a server, but synchronously and on separate
 * memory. The time is an argument, and nothing is probed.
 */

import { join, resolve } from "node:path";
import { policyText } from "../../base/common/alias-id.ts";
import { append } from "../../base/common/append.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { sizeOf } from "../../base/system/file.ts";
import { createMemory, type Memory } from "../../runtime/dataplane/memory.ts";
import { createPublisher, type Publisher } from "../../runtime/dataplane/publisher.ts";
import { checkSignatureBudget } from "../../serving/sign/budget.ts";
import { findCheckoutBounds, findRevisionBounds } from "../../state/config/bounds.ts";
import { isCheckoutFile } from "../../state/config/checkout.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import { type Loaded, loadConfig } from "../../state/config/load.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { withAddressFilter } from "../../steering/discovery/addresses.ts";
import { applyPeriods, listPlannedEnds } from "../../steering/resource/periods.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { StoreJob } from "../compile/stored-rows.ts";
import { createCore, step } from "../core/core.ts";
import type { ControlEvent } from "../core/event.ts";
import type { ControlCore } from "../core/state.ts";
import { addStoredLookups, createStoredLookupFinder } from "../desired/stored-lookups.ts";
import { applyStoredChanges } from "../desired/stored-steering.ts";
import { type Aliases, createAliases } from "../jobs/aliases.ts";
import { listCredentialFaults } from "../reload/certificates.ts";
import { refuseEndOfSavedTransfers } from "../reload/ended-transfers.ts";
import { expiryFaults } from "../reload/expiries.ts";
import { findPresentFileFaults, withoutAbsentFiles } from "./checkout-check.ts";
import { runEffect } from "./run-effect.ts";

export interface Compiled {
  readonly loaded: Loaded;
  readonly core: ControlCore;
  readonly memory: Memory;
  readonly publisher: Publisher;
  feed(event: ControlEvent): void;
  /** Adds the hidden policies that the ALIAS records of its zones need. */
  withAliases(state: DesiredState): DesiredState;
}

export interface CompileOptions {
  /** The UNIX time at which scheduled periods are evaluated. The default is the present. */
  readonly atMs?: number | undefined;
  /** Loads as a running server does: in a cluster, the sections of the revision replace those of the file. */
  readonly served?: boolean | undefined;
  /**
   * Compiles for servers on other machines, which check their own files. The local store is not
   * applied, and map files that are missing here are left out.
   */
  readonly anywhere?: boolean;
  /**
   * Replacement files for the databases that maps name, by original path. If set, only zones with
   * steered names are compiled, because no others depend on a database.
   */
  readonly databases?: ReadonlyMap<string, string> | undefined;
  /** For `azimuth check`: also checks the dates of signatures, and `strict` zones tolerate fewer warnings. */
  readonly isCheck?: boolean;
  /** Assumes that all probes pass. Otherwise, endpoints with probes count as not yet confirmed. */
  readonly allUp?: boolean;
  /** Takes the changes made by API from this state folder instead of the configured one. */
  readonly stateFolder?: string | undefined;
  /** The files that may be read and quoted. The default depends on the kind of configuration. */
  readonly bounds?: FileBounds | undefined;
  /** Replaces the contents of every zone file. */
  readonly zoneText?: Uint8Array;
}

/**
 * Loads and compiles a configuration, including the changes made through the API. `compiled` is
 * null if the configuration itself has errors.
 */
export function compileAll(
  config: string,
  options: CompileOptions = {},
): { compiled: Compiled | null; faults: readonly Fault[] } {
  const { served = false, anywhere = false } = options;
  // A checkout is a copy of a cluster's configuration, on a machine that may lack the servers' secrets.
  const isCheckout = anywhere || (!served && isCheckoutFile(config));
  // Bounds limit the files that a configuration may read. Those of a checkout are known before
  // loading. Those of a cluster's revision come from the loaded configuration. The operator's own
  // configuration has none.
  const checkoutBounds = options.bounds ?? findCheckoutBounds(config);
  const loadOptions = { defaultCountryFile: defaultCountryFile(), served, anywhere, isCheckout };
  const path = resolve(config);
  const loadResult = loadConfig(path, { ...loadOptions, bounds: checkoutBounds });
  const fromFiles = loadResult.value;
  if (fromFiles === null) return { compiled: null, faults: loadResult.faults };

  const bounds = checkoutBounds ?? findRevisionBounds(fromFiles);
  const { stateFolder = fromFiles.node.stateFolder } = options;
  const storedChanges = anywhere ? null : applyStoredChanges(config, fromFiles, stateFolder);
  const mergedState = storedChanges?.state ?? fromFiles.state;
  // Adds the endpoints that a server has discovered or looked up, since nothing is looked up here.
  const withLookups = addStoredLookups(path, mergedState, fromFiles.node, stateFolder);
  const loaded = { ...fromFiles, state: withLookups.state };

  const faultsOfFiles = isCheckout
    ? findPresentFileFaults(loaded, bounds)
    : listCredentialFaults(loaded);
  const compilable = anywhere ? withoutAbsentMapFiles(loaded, bounds) : loaded;
  const { compiled, faults } = compileLoaded(compilable, { ...options, bounds });

  const faultsOfBudget = findBudgetFaults(loaded);
  // The first steered name of a zone may end the transfers to its secondaries, which a start may refuse.
  const checksTransfers = options.isCheck && !isCheckout;
  const endOfTransfers = checksTransfers
    ? refuseEndOfSavedTransfers(fromFiles, path, mergedState)
    : null;

  return {
    // The caller gets the maps as they are configured, with their missing files.
    compiled: anywhere ? { ...compiled, loaded } : compiled,
    faults: [
      ...loadResult.faults,
      ...(storedChanges?.faults ?? []),
      ...(anywhere ? [] : withLookups.faults),
      ...faultsOfBudget,
      ...(endOfTransfers ? [endOfTransfers] : []),
      ...faultsOfFiles,
      ...(isCheckout ? [] : expiryFaults(loaded.node, faultsOfFiles)),
      ...faults,
    ],
  };
}

/**
 * Compiles a loaded configuration in two steps: first its zones, maps and policies, and then the
 * hidden policies of the ALIAS records that were found in the zones.
 */
export function compileLoaded(
  original: Loaded,
  options: CompileOptions,
): { compiled: Compiled; faults: readonly Fault[] } {
  const { atMs = Date.now(), databases, allUp = false, isCheck = false, zoneText } = options;
  const selected = databases === undefined ? original : keepSteeredZones(original);
  const loaded = allUp ? withoutProbes(selected) : selected;

  const faults: Fault[] = [];
  const memory = createMemory(loaded.node.limits.tableMiB);
  const publisher = createPublisher(memory);
  const core = createCore();
  const stateFolder = options.stateFolder ?? loaded.node.stateFolder;
  const sources = {
    store: zoneText ? undefined : findStore(stateFolder),
    isCheck,
    zoneText,
    bounds: options.bounds,
    placeOf: loaded.placeOf,
    databases: databases ?? new Map(),
  };

  const feed = (first: ControlEvent): void => {
    const queue = [first];
    // The queue grows during the loop. Events are not removed from its front, because each removal
    // would move all others.
    for (const event of queue) {
      for (const effect of step(core, event)) {
        append(queue, runEffect(core, publisher, effect, sources, faults));
      }
    }
  };

  const { state } = applyPeriods(loaded.state, atMs);
  // The times at which planned states end. The 0 is the core's clock at `atMs`.
  const ends = listPlannedEnds(state, atMs, 0);
  feed({ kind: "configured", now: 0, state, ends, tableInForce: false });

  // Nothing is looked up here, so no zone waits for the first lookup of an ALIAS.
  const lookupWaitMs = 0;
  const aliases = createAliases(core, () => publisher.image, lookupWaitMs);
  admitHiddenPolicies(core, aliases, faults);
  const lookupContext = {
    find: withAddressFilter(createStoredLookupFinder(stateFolder), state.allowAddresses),
    failureOf: () => null,
    nowMs: atMs,
  };
  const withAliases = (plain: DesiredState) => aliases.expand(plain, lookupContext);

  // An ALIAS may need the subnets of a map's regions, which are known only once the map is in the
  // table. So a second round may be needed.
  for (let round = 0; round < 2 && aliases.isOutdated(atMs); round += 1) {
    feed({ kind: "configured", now: 0, state: withAliases(state), ends, tableInForce: false });
  }

  append(faults, findBrokenAliasFaults(core, aliases));
  return { compiled: { loaded, core, memory, publisher, feed, withAliases }, faults };
}

/** Makes room for the hidden policies that compiled zones wait for, or adds the refusal to `faults`. */
function admitHiddenPolicies(core: ControlCore, aliases: Aliases, faults: Fault[]): void {
  for (const { zone, waiting } of core.zones.waiting.values()) {
    const refusal = aliases.admit(zone.apex, waiting!.policies);
    if (refusal === null) aliases.touch(zone.apex, waiting!.policies);
    else faults.push(refusal);
  }
}

/**
 * Loading has checked the signature budget for the files alone, and the changes from the store may
 * exceed it. Without a `node` section the limit is unknown.
 */
function findBudgetFaults({ state, node, placeOf, lacksNode }: Loaded): readonly Fault[] {
  return lacksNode ? [] : checkSignatureBudget(state, node.signing.variantsMax, placeOf);
}

/** Returns a fault for each ALIAS that is answered with SERVFAIL. Its first note gives the reason. */
function findBrokenAliasFaults({ zones }: ControlCore, aliases: Aliases): Fault[] {
  return [...aliases.zones].flatMap(([apex, ids]) => {
    const details = new Set<string>();
    for (const id of ids) {
      const { kind, notes } = aliases.resolved().get(id)!;
      if (kind === "broken") details.add(`${policyText(id)} in ${apex}: ${notes[0]}`);
    }
    const place = { file: zones.get(apex)!.zone.file, line: 0, column: 0 };
    return [...details].map((detail) => fault("ZONE_ALIAS_TARGET", place, detail));
  });
}

/**
 * Returns undefined if the store is missing or inaccessible, so that a user without access to the
 * state folder can still check the files.
 */
function findStore(stateFolder: string): StoreJob | undefined {
  return sizeOf(join(stateFolder, STORE_FILE)) > 0 ? { stateFolder } : undefined;
}

function withoutAbsentMapFiles(loaded: Loaded, bounds: FileBounds | undefined): Loaded {
  const maps = loaded.state.maps.map((map) => withoutAbsentFiles(map, bounds));
  return { ...loaded, state: { ...loaded.state, maps } };
}

function keepSteeredZones(loaded: Loaded): Loaded {
  const zones = loaded.state.zones.filter(({ steered }) => steered.length > 0);
  return { ...loaded, state: { ...loaded.state, zones } };
}

/** An endpoint without probes counts as up. */
function withoutProbes(loaded: Loaded): Loaded {
  const pools = loaded.state.pools.map((pool) => ({ ...pool, probes: [] }));
  return { ...loaded, state: { ...loaded.state, pools } };
}
