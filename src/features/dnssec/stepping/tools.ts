// SPDX-License-Identifier: Apache-2.0
/** What a signer observes with, and what it remembers between two looks at a zone. */
import type { KeyPair } from "../../../runtime/keys/key-pair.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import { createAsker } from "./ask.ts";
import type { Shared } from "./context.ts";
import { createParents, type Parents } from "./parent.ts";
import { createParentServers } from "./parent-servers.ts";
import type { Roster } from "./roster.ts";
import { createSecondaries, type Secondaries } from "./secondaries.ts";

/** Of a zone whose present step is not served everywhere. */
export interface Awaited {
  /** The phase that it is about, as its time and name. */
  readonly phase: string;
  /** The first that was served here in that phase. */
  readonly serial: number;
  /** Only these servers can still lack it; null if that is not known. */
  names: ReadonlySet<string> | null;
}

/** All that it remembers only saves work. */
export interface Tools {
  readonly s: Shared;
  readonly parents: Parents;
  readonly secondaries: Secondaries;
  /** Null without a cluster. */
  fleet: ClusterDocument | null;
  roster: Roster;
  /** When the parent of each zone was asked last. */
  readonly askedAt: Map<string, number>;
  /** Zones whose parent has not answered completely then, and how many times in a row. */
  readonly unanswered: Map<string, number>;
  /** When this signer began. */
  readonly startedAt: number;
  readonly awaited: Map<string, Awaited>;
  /** Keys that no row names yet. They are used at the next attempt, so that files do not pile up. */
  readonly spare: Map<string, readonly KeyPair[]>;
  /** The lines of the audit log that may be about a DS, in lower case; null if it cannot be read. */
  auditedDs?: Promise<readonly string[] | null>;
  close(): void;
}

export function createTools(s: Shared): Tools {
  const asker = createAsker(s.host.now);
  const servers = createParentServers(() => s.host.configuration.state.loaded.node.resolvers ?? []);
  const secondaries = createSecondaries(s, asker);
  const parents = createParents(asker, servers, {
    has: (apex) => s.zoneOf(apex) !== undefined && s.zoneOf(apex)?.forward === undefined,
    rrset: secondaries.rrset,
    async behind(apex) {
      const behind = await secondaries.behind(apex, secondaries.serialOf(apex) ?? 0);
      return behind.map(({ name }) => `${name}: it lacks the latest version of ${apex}`);
    },
  });
  const memories = {
    askedAt: new Map(),
    unanswered: new Map<string, number>(),
    startedAt: s.clock.nowSecs(),
    awaited: new Map(),
    spare: new Map(),
  };
  const close = (): void => {
    servers.close();
    secondaries.close();
  };
  return { s, parents, secondaries, fleet: null, roster: new Map(), ...memories, close };
}
