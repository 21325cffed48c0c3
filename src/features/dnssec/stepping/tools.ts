// SPDX-License-Identifier: Apache-2.0
/**
 * `Tools` is the context that the functions of this folder share on a signer: the clients that
 * observe parents and secondaries, and what the signer remembers between two checks of a zone.
 */
import type { KeyPair } from "../../../runtime/keys/key-pair.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import { createAsker } from "./ask.ts";
import type { Shared } from "./context.ts";
import { createParents, type Parents } from "./parent.ts";
import { createParentServers } from "./parent-servers.ts";
import type { Roster } from "./roster.ts";
import { createSecondaries, type Secondaries } from "./secondaries.ts";

/** What is remembered of a zone whose present step is not served everywhere yet. */
export interface Awaited {
  /** Identifies the phase, by its start time and name. */
  readonly phase: string;
  /** The first serial that this server served in that phase. */
  readonly serial: number;
  /** Only these servers can still lack the step; null if that is not known. */
  names: ReadonlySet<string> | null;
}

/** The remembered values only save work. Another signer can continue without them. */
export interface Tools {
  readonly shared: Shared;
  readonly parents: Parents;
  readonly secondaries: Secondaries;
  /** Null without a cluster. */
  fleet: ClusterDocument | null;
  roster: Roster;
  /** When the parent of each zone was asked last. */
  readonly askedAt: Map<string, number>;
  /** By apex: how many times in a row the parent has not answered completely. */
  readonly unanswered: Map<string, number>;
  /** When this signer began. */
  readonly startedAt: number;
  readonly awaited: Map<string, Awaited>;
  /** Keys that no row names yet. They are used at the next attempt, so that files do not pile up. */
  readonly spare: Map<string, readonly KeyPair[]>;
  close(): void;
}

export function createTools(shared: Shared): Tools {
  const asker = createAsker(shared.host.now);
  const servers = createParentServers(
    () => shared.host.configuration.state.loaded.node.resolvers ?? [],
  );
  const secondaries = createSecondaries(shared, asker);
  const parents = createParents(asker, servers, {
    has: (apex) => shared.zoneOf(apex) !== undefined && shared.zoneOf(apex)?.forward === undefined,
    // The first table waits for the keys of a child, and these for the parent's DS.
    rrset: (...query) => secondaries.rrset(...query) ?? secondaries.unpublishedRRset(...query),
    async behind(apex) {
      const behind = await secondaries.behind(apex, secondaries.serialOf(apex) ?? 0);
      return behind.map(({ name }) => `${name}: it lacks the latest version of ${apex}`);
    },
  });

  const memories = {
    askedAt: new Map(),
    unanswered: new Map<string, number>(),
    startedAt: shared.clock.nowSecs(),
    awaited: new Map(),
    spare: new Map(),
  };
  const close = (): void => {
    servers.close();
    secondaries.close();
  };
  return { shared, parents, secondaries, fleet: null, roster: new Map(), ...memories, close };
}
