// SPDX-License-Identifier: Apache-2.0
/**
 * Writes rows of the roster and of join tokens to the store, from the cluster thread of a voter.
 */
import { attempts } from "../../base/system/attempts.ts";
import { encodeRow, MEMBERS_SCOPE, type Member } from "../../state/store/member-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Write } from "../../state/store/transaction.ts";
import { encodeBatch } from "../store/batch.ts";
import type { Replica } from "../store/replica.ts";
import type { ClusterView } from "../thread/status.ts";
import type { Roster } from "./roster.ts";

export interface VoterContext {
  readonly name: string;
  readonly stateFolder: string;
  readonly roster: Roster;
  readonly reader: () => StoreReader;
  readonly replica: Replica;
  readonly view: () => ClusterView;
}

const TRIES = 5;

export const putMember = (member: Member): Write => {
  return { kind: "put", scope: MEMBERS_SCOPE, key: member.name, value: encodeRow(member) };
};

/**
 * True if `fleet remove` or `fleet recover` has removed the server since it joined. `afterMs`
 * identifies an older removal, from before that join.
 */
export function wasRemoved({ view }: VoterContext, { name, afterMs }: Member): boolean {
  return view().state.servers.some(
    (server) => server.name === name && server.removed && server.atMs !== afterMs,
  );
}

/**
 * Commits the writes that `prepare` returns. `prepare` sees all earlier changes, and is called
 * again after a conflict.
 */
export async function writeRows(
  { replica, reader, roster }: VoterContext,
  prepare: () => readonly Write[],
): Promise<void> {
  for await (const _ of attempts({ count: TRIES })) {
    await replica.confirm();
    const base = reader().head().version;
    roster.read(reader());

    const writes = prepare();
    if (writes.length === 0) return;

    const [result] = await replica.apply(await encodeBatch([{ base, reads: [], writes }]));
    if (result?.kind === "done") return roster.read(reader());
  }

  throw new Error("other servers are changing the same entries: try again");
}
