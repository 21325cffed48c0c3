// SPDX-License-Identifier: Apache-2.0
/**
 * A trial runs a configuration without a server. It shows which endpoints clients get, also during
 * an outage, and how busy the POPs are then. As in a server, the kernel gives the answers and the
 * control core distributes the load. Time is simulated.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import type { Fault } from "../../base/common/faults.ts";
import { getOrCompute, indexById } from "../../base/common/remembered.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { rdataToText } from "../../dns/protocol/rdata.ts";
import { explain } from "../../serving/answer/explain.ts";
import { createSelector, type Selection } from "../../serving/answer/select.ts";
import { listAliasOwners } from "../../serving/table/alias-nodes.ts";
import { type MapNetworks, readMapNetworks } from "../../serving/table/map-networks.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import { type Distrust, findCheckoutBounds } from "../../state/config/bounds.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { resolveServerPlace, withServerSite } from "../../state/config/site.ts";
import { type LoadFact, mapResources } from "../../steering/health/load.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { findSubject, listConfiguredSubjects } from "../../steering/planning/forced-subjects.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { placeNowhere } from "../../steering/resource/place.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredName } from "../../steering/resource/types.ts";
import {
  type Compiled,
  type CompileOptions,
  compileAll,
  compileLoaded,
} from "../offline/compiled.ts";
import { createScorer } from "../offline/offline-strategies.ts";
import { createToBeSignedPredicate, type SigningZone } from "../offline/to-be-signed.ts";
import { createIsolatedKernel } from "../service-host/explainer.ts";
import { type AskedName, chooseQueriedName, createIsByName } from "./asked-names.ts";
import type { SampleClient } from "./samples.ts";

/**
 * The simulated time between two steps. It is longer than the control core waits between load
 * checks.
 */
const STEP_MS = 10_000;
const DAY_MS = 86_400_000;
const LOOPBACK = Uint8Array.of(127, 0, 0, 1);

export interface Refused {
  readonly refusal: string;
}

export interface Trial {
  readonly compiled: Compiled;
  /** All steered names, sorted. */
  readonly names: readonly SteeredName[];
  /** The networks of a policy's map. */
  networks(policy: string): MapNetworks | null;
  /** Whether the answers of a policy depend on the queried name, and not only on the client. */
  isByName(policy: string): boolean;
  /**
   * Returns the endpoints that a client gets, or null if no policy answers the name. `client` is
   * null for a resolver without a client subnet. The default type is the name's first.
   */
  select(name: AskedName, client: Uint8Array | null, type?: string): Selection | null;
  /**
   * Resolves a name that is not steered. Returns the name that its CNAMEs lead to, and the data of
   * that type, or else the data of the CNAMEs.
   */
  records(owner: string, type: string): { readonly name: string; readonly data: readonly string[] };
  /**
   * Sets up a scenario: the POPs, pools and endpoints in `down` have failed, and everything else is
   * up. `loads` is the load of each endpoint before the failure; without it, no clients are moved
   * because of load. `mix` adds further measures of load, such as bandwidth (fullness.ts).
   */
  setScene(
    down: readonly string[],
    loads?: ReadonlyMap<string, number>,
    mix?: Readonly<Record<string, number>>,
  ): Promise<Refused | null>;
  /**
   * Sets the UNIX time at which scheduled periods are evaluated, and the location of the server (by
   * default `node.location`). Returns an error text, or null.
   */
  setMoment(atMs: number, location?: string): string | null;
  /** Returns an error text if there is no such POP, pool or endpoint, or else null. */
  refuse(subject: string): string | null;
  /**
   * Returns the fraction of a name's clients that each endpoint gets. The fractions add up to 1, or
   * less if some clients get none.
   */
  shares(name: SteeredName, clients: readonly SampleClient[]): ReadonlyMap<string, number>;
  /** Ends the thread of strategies, if there is one. */
  close(): Promise<void>;
}

/** `trial` is null if the configuration has errors. */
export interface Tried {
  readonly trial: Trial | null;
  readonly faults: readonly Fault[];
}

interface TrialOptions extends Pick<CompileOptions, "served" | "databases" | "stateFolder"> {
  /** Helps to decide which files the configuration may read (`findCheckoutBounds`). */
  readonly distrust?: Distrust | undefined;
}

export function tryConfig(
  config: string,
  atMs?: number,
  { served, databases, stateFolder, distrust }: TrialOptions = {},
): Tried {
  const bounds = findCheckoutBounds(config, distrust);
  const options = { atMs, served, databases, stateFolder, bounds, allUp: true };
  const { compiled, faults } = compileAll(config, options);
  // `databases` is set only to compare two geographic databases. That comparison ignores broken
  // strategies, and ranks POPs by distance then, as a server does.
  const refusesFailedStrategy = databases === undefined;
  return {
    trial: compiled === null ? null : createTrial(compiled, { refusesFailedStrategy }),
    faults,
  };
}

/** The records of the invented root zone of `trySteered`. */
const ROOT_TEXT = ". 60 SOA a.invalid. a.invalid. 1 60 60 60 60\n. 60 NS a.invalid.\n";

/**
 * Tries steered names without the data of their zones. They become the only names of an invented
 * root zone. `homes` are their real zones, which decide whether they count as signed.
 */
export function trySteered(
  node: NodeConfig,
  state: DesiredState,
  steered: readonly SteeredName[],
  homes: readonly SigningZone[] = [],
): Tried {
  const lists = { primaries: [], notify: [], allowTransfer: [], allowNotify: [], allowUpdate: [] };
  const transfer = { ...lists, catalog: null, steered: "refuse" } as const;
  const zones = [{ apex: ".", file: "", steered, transfer }];
  const emptySources = { files: [], folders: [], digest: "", placeOf: placeNowhere("") };
  const options = { allUp: true, zoneText: Buffer.from(ROOT_TEXT) };
  const { compiled, faults } = compileLoaded(
    { ...emptySources, node, state: { ...state, zones } },
    options,
  );
  return { trial: createTrial(compiled, { refusesFailedStrategy: false, homes }), faults };
}

interface TrialSettings {
  readonly refusesFailedStrategy: boolean;
  readonly homes?: readonly SigningZone[];
}

function createTrial(compiled: Compiled, { refusesFailedStrategy, homes }: TrialSettings): Trial {
  const { core, loaded } = compiled;
  let now = 0;
  const strategies = createScorer(compiled, () => now);
  const letTimePass = (ms: number): void => {
    now += ms;
    compiled.feed({ kind: "tick", now });
  };

  /** Runs the strategies (the operator's code that ranks POPs), as a server does every few seconds. */
  const score = async (): Promise<Refused | null> => {
    const before = core.scores;
    const refusal = await strategies.score();
    // Without new scores, no time has to pass. New ones take effect at the next tick.
    if (core.scores === before) return refusesFailedStrategy ? refusal : null;
    letTimePass(STEP_MS);
    return refusal;
  };

  const select = createSelect(compiled, homes ?? loaded.state.zones);

  return {
    compiled,
    select,
    isByName: createIsByName(core.desired.policies),
    records: createRecords(compiled),
    names: loaded.state.zones
      .flatMap(({ apex, steered }) => [
        ...iterateSteeredNames(steered),
        ...listAliasNames(compiled, apex),
      ])
      .sort((a, b) => (a.owner < b.owner ? -1 : 1)),
    networks: createNetworks(compiled),
    async setScene(down, loads = new Map(), mix = {}) {
      const states = createDownStates(compiled, down);
      if ("refusal" in states) return states;

      // First, reset: all endpoints have been up for a day, and no load is reported.
      core.loads = new Map();
      compiled.feed({ kind: "forced", now, unixMs: now, states: [], why: null });
      letTimePass(DAY_MS);
      const resetRefusal = await score();

      // Then report the loads, and let load sharing react.
      core.loads = createLoadReports(loaded.state, loads, mix);
      letTimePass(STEP_MS);
      const loadRefusal = resetRefusal ?? (await score());

      // Last, let the failure happen.
      compiled.feed({ kind: "forced", now, unixMs: now, states, why: null });
      return loadRefusal ?? score();
    },
    setMoment(atMs, location) {
      const place = location === undefined ? null : resolveServerPlace(location, loaded.state.pops);
      if (typeof place === "string") return place;

      const placed = place === null ? loaded.state : withServerSite(loaded.state, place);
      const state = compiled.withAliases(applyPeriods(placed, atMs).state);
      compiled.feed({ kind: "configured", now, state, tableInForce: false });
      return null;
    },
    close: () => strategies.close(),
    refuse(subject) {
      const states = createDownStates(compiled, [subject]);
      return "refusal" in states ? states.refusal : null;
    },
    shares(name, clients) {
      const parts = new Map<string, number>();
      for (const { address, part } of clients) {
        const endpoints = select(name, address)?.endpoints ?? [];
        for (const id of endpoints) parts.set(id, (parts.get(id) ?? 0) + part / endpoints.length);
      }
      return parts;
    },
  };
}

/** The networks of a map take megabytes, so all its policies share one list. */
function createNetworks({ core, memory, publisher }: Compiled): Trial["networks"] {
  const lists = new WeakMap<{ readonly ref: number }, MapNetworks>();
  return (policy) => {
    const map = indexById(core.desired.policies).get(policy)?.map;
    const entry = publisher.image.maps.find(({ id }) => id === map);
    if (entry === undefined) return null;

    return getOrCompute(lists, entry, ({ ref }) => readMapNetworks(memory.table, ref));
  };
}

/** Returns the owners of ALIAS records, as names that are steered by their hidden policies. */
function listAliasNames({ memory, core }: Compiled, apex: string): SteeredName[] {
  // Hidden policies sort last, so the last id shows whether there are any.
  if (!isHidden(core.desired.policies.at(-1)?.id ?? "")) return [];
  const zone = sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!);
  const owners = zone?.aliases ? [...listAliasOwners(memory.table, zone, zone.aliases)] : [];
  return owners.map(({ owner, type, policy }) => ({ owner, types: [typeText(type)], policy }));
}

/**
 * Turns loads into the reports that the core would get. A pool without a `load` source reports
 * none, so it is not shared by load.
 */
function createLoadReports(
  { pools, loads: sources = [] }: DesiredState,
  loads: ReadonlyMap<string, number>,
  mix: Readonly<Record<string, number>>,
): ReadonlyMap<string, LoadFact> {
  const byPool = new Map(
    pools.map(({ id, load }) => [id, sources.find((source) => source.id === load)]),
  );
  return new Map(
    [...loads].flatMap(([id, load]) => {
      const source = byPool.get(id.split("/")[0]!);
      // The load of each further resource follows from `mix`. A capacity of 0 means that the report
      // gives none.
      const further = mapResources(source?.resources, (_, name) =>
        mix[name] === undefined ? null : { load: load * mix[name], capacity: 0 },
      );
      return source === undefined ? [] : [[id, { load, capacity: 0, ...further }] as const];
    }),
  );
}

function createSelect(
  { memory, loaded }: Compiled,
  zones: readonly SigningZone[],
): Trial["select"] {
  const kernel = createIsolatedKernel(memory, loaded.node.udpPayloadSizeMax);
  kernel.isToBeSigned = createToBeSignedPredicate(zones);
  const selector = createSelector(kernel);
  return (name, client, type = name.types[0]!) => {
    kernel.root = currentRoot(memory.control);
    return selector(chooseQueriedName(name, client), type, client);
  };
}

function createRecords({ memory, loaded }: Compiled): Trial["records"] {
  const kernel = createIsolatedKernel(memory, loaded.node.udpPayloadSizeMax);
  return (name, type) => {
    kernel.root = currentRoot(memory.control);
    const { reply } = explain(kernel, composeQuery({ name, type }), LOOPBACK, "tcp");
    const message = readMessage(reply);
    const answers = isMessage(message) ? message.answers : [];

    const matching = answers.filter((record) => record.type === typeNumber(type));
    const data = (matching.length > 0 ? matching : answers).map((record) =>
      rdataToText(record.type, record.rdata),
    );
    // Without records of the type, the answer has at most CNAMEs, and the last one names the end of
    // the chain.
    return {
      name: matching[0] === undefined ? (data.at(-1) ?? name) : nameToText(matching[0].owner),
      data,
    };
  };
}

/** Returns the states that force the POPs, pools or endpoints down, as a command ("verb") would. */
function createDownStates({ loaded }: Compiled, down: readonly string[]): ForcedState[] | Refused {
  const configured = listConfiguredSubjects(loaded.state);
  const states: ForcedState[] = [];
  for (const text of down) {
    const subject = findSubject(text, configured);
    if ("refusal" in subject) return { refusal: subject.refusal };
    const origin = { source: "verb", author: "", reason: "", since: null, until: null } as const;
    states.push({ ...subject, state: "down", ...origin });
  }
  return states;
}

/**
 * Whether the location of the server decides the answer for some clients of a name (`client:
 * site`).
 */
export function usesServerLocation({ compiled }: Trial, { policy }: SteeredName): boolean {
  return indexById(compiled.core.desired.policies).get(policy)?.client === "site";
}
