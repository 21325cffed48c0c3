// SPDX-License-Identifier: Apache-2.0
/**
 * Obtains the store of a Raft cluster for a server whose file is not "shared" (known to be the
 * cluster's store). It asks the other servers about their files, and raft-source.ts decides. Then
 * it either copies the store from one of them, or proposes a `begin` entry that makes its own file
 * the store of the cluster.
 */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { Page } from "../../state/store/copy.ts";
import type { Cursor } from "../../state/store/reader.ts";
import type { Leadership } from "../raft/submit.ts";
import type { Persist } from "../thread/disk.ts";
import type { ClusterView } from "../thread/status.ts";
import { DAMAGED_FILE, raisedVersion, type StoreFile } from "./file.ts";
import type { Applier } from "./raft-applier.ts";
import { encodeBeginEntry, type Place } from "./raft-entries.ts";
import { chooseStoreSource, type FileState, type Other, type Source } from "./raft-source.ts";
import type { Report } from "./serving.ts";
import { awaitUnless, REFUSAL_MS, stopwatch } from "./waiting.ts";

/** A server that has been unreachable for this long is away, and not merely connecting. */
const AWAY_MS = 3000;
/**
 * The least time between two `begin` entries. One that is sent before the last is applied is void,
 * and voids the next.
 */
const BEGIN_MS = 1000;

export type StoreQuestion =
  /** Asks for the state of the receiver's file. */
  | { readonly kind: "store-file" }
  /** Asks for a page of its rows. */
  | { readonly kind: "store-page"; readonly after: Cursor }
  /** Tells it how much of the store the sender serves. */
  | { readonly kind: "store-report"; readonly report: Report };

export interface SeekerOptions {
  readonly file: StoreFile;
  readonly leadership: Leadership;
  readonly view: () => ClusterView;
  readonly ask: (to: string, question: StoreQuestion) => Promise<unknown>;
  readonly persist: Persist;
  readonly log: Log;
}

/** A page of rows, with the place in the log that its file had reached. */
export type PlacedPage = Page & { readonly place: Place };

export function describeStoreFile(file: StoreFile, applier: Applier): FileState {
  const { position } = applier.place();
  return { isShared: file.isShared(), position, version: file.head().version };
}

export function createSeeker(options: SeekerOptions, applier: Applier) {
  const { file, leadership, view, ask, log, persist } = options;
  let trouble = "";
  let begunAt = Number.NEGATIVE_INFINITY;

  const askFileState = async (name: string, { statuses, since }: ClusterView): Promise<Other> => {
    const elapsed = stopwatch();
    const request = statuses.has(name) ? ask(name, { kind: "store-file" }) : Promise.reject();
    const reply = request as Promise<FileState>;
    const state = await awaitUnless(reply, () => elapsed() > REFUSAL_MS).catch(() => null);

    const isAway = !statuses.has(name) && Date.now() - (since.get(name) ?? 0) > AWAY_MS;
    return { name, state: state ?? (isAway ? "away" : "silent") };
  };

  const copyFrom = async (from: string, isClosed: () => boolean): Promise<void> => {
    let place = applier.place();
    const source = async (after: Cursor): Promise<Page> => {
      if (isClosed()) throw new Error("the server is stopping");
      const page = (await ask(from, { kind: "store-page", after })) as PlacedPage;
      place = page.place;
      return page;
    };

    // The cursor 0 asks for the first page.
    const isEmpty = file.head().version === 0 && (await source(0)).head.version === 0;
    // An empty store needs no file.
    if (!isEmpty || file.head().position > 0) await persist(() => file.copy(source));
    await applier.share(place);
    if (!isEmpty) log.info({ from, version: file.head().version }, "the store was copied");
  };

  // Proposes this server's file as the store of the cluster. `seen` is the last index that it has
  // read.
  const proposeBegin = async (leader: string, seen: number): Promise<void> => {
    const { version, digest, position } = file.head();
    if (performance.now() < begunAt + BEGIN_MS) return;
    begunAt = performance.now();

    // The first store of a cluster keeps its version, because no other server has seen different
    // rows under it.
    const isFirst = (applier.isNew() && position === 0) || !applier.hadChanges();
    const newVersion = isFirst ? version : raisedVersion(version);
    if (!isFirst)
      log.warn(
        { version },
        "no server has a store that matches the Raft log; the store of this server is used",
      );

    const elapsed = stopwatch();
    const entry = encodeBeginEntry({ seen, head: { version, digest }, version: newVersion });
    await awaitUnless(leadership.propose(leader, [entry]), () => elapsed() > REFUSAL_MS);
  };

  return {
    /** What an operator has to do before the file can be shared; "" for nothing. */
    trouble: (): string => (file.isShared() ? "" : trouble),
    /** Makes one attempt. Returns true if the file is shared afterwards. */
    async seek(isClosed: () => boolean): Promise<boolean> {
      const [leader, cluster, ownFile] = [
        leadership.leader(),
        view(),
        describeStoreFile(file, applier),
      ];
      if (leader === "" || ownFile.position === 0) return false;

      const names = cluster.servers.map(({ name }) => name).filter((name) => name !== cluster.name);
      const others = await Promise.all(names.map((name) => askFileState(name, cluster)));
      const source = chooseStoreSource({ own: ownFile, isNew: applier.isNew(), leader, others });

      const previousTrouble = trouble;
      trouble = describeTrouble(source, others, ownFile.version === 0 && file.hasDamaged());
      if (trouble !== previousTrouble && trouble !== "")
        log.error(`the store is not up to date: ${trouble}`);
      if (trouble !== "") return false;

      if (source.kind === "copy") await copyFrom(source.from, isClosed);
      else if (source.kind === "begin") await proposeBegin(leader, ownFile.position);
      return file.isShared();
    },
  };
}

/**
 * Returns what an operator has to do; "" for nothing. `isDamaged`: the file is empty, because a
 * damaged one was moved away.
 */
function describeTrouble(source: Source, others: readonly Other[], isDamaged: boolean): string {
  if (source.kind === "begin" && isDamaged) {
    return `it was damaged, and no other server has a copy. Restore a backup, or remove ${DAMAGED_FILE} from the state folder to continue without the changes`;
  }

  const isAway = (name: string): boolean =>
    others.some((other) => other.name === name && other.state === "away");
  const away = source.kind === "wait" ? source.missing.filter(isAway) : [];
  if (away.length === 0) return "";
  return `it may lack changes that only ${away.join(", ")} can have. Start that server, or give its changes up with \`azimuth fleet remove\``;
}
