// SPDX-License-Identifier: Apache-2.0
/**
 * Wrong variants of the Raft core, each with one mistake that is easily made: a simulation that does not
 * find them proves nothing about the right one.
 */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { RaftCore } from "./raft-world.ts";

export interface Mutant {
  readonly what: string;
  readonly file: string;
  readonly right: string;
  readonly wrong: string;
}

export const mutants: readonly Mutant[] = [
  {
    what: "votes for a log that lacks entries",
    file: "election.ts",
    right:
      "return asked.lastTerm > term || (asked.lastTerm === term && asked.lastIndex >= lastIndex(log));",
    wrong: "return term >= 0 || asked.lastTerm > lastIndex(log);",
  },
  {
    what: "votes twice in one term",
    file: "election.ts",
    right: 'const isFree = raft.vote === message.from || (raft.vote === "" && raft.leader === "");',
    wrong: "const isFree = true;",
  },
  {
    what: "sends its vote before it is on disk",
    file: "election.ts",
    right: 'sendWritten(raft, message.from, { kind: "voteReply", granted });',
    wrong: 'sendNow(raft, message.from, { kind: "voteReply", granted });',
  },
  {
    what: "forgets its vote with a restart",
    file: "raft.ts",
    right: "vote: hardState.vote,",
    wrong: 'vote: "",',
  },
  {
    what: "acknowledges entries before they are on disk",
    file: "replication.ts",
    right: 'sendWritten(raft, from, { kind: "appendReply", ok, index, prevIndex, round });',
    wrong: 'sendNow(raft, from, { kind: "appendReply", ok, index, prevIndex, round });',
  },
  {
    what: "counts what its own disk has not written",
    file: "replication.ts",
    right: "(id === raft.id ? log.stable :",
    wrong: "(id === raft.id ? lastIndex(log) :",
  },
  {
    what: "commits an entry of an earlier term by counting",
    file: "replication.ts",
    right: "if (index <= raft.commit || termAt(log, index) !== raft.term) return;",
    wrong: "if (index <= raft.commit) return;",
  },
  {
    what: "takes half of the servers for a majority",
    file: "state.ts",
    right: "voters.filter(holds).length * 2 > voters.length",
    wrong: "voters.filter(holds).length * 2 >= voters.length - 1",
  },
  {
    what: "does not compare what stands before new entries",
    file: "replication.ts",
    right: "if (prevIndex > known && termAt(log, prevIndex) !== prevTerm) {",
    wrong: "if (prevIndex > known && termAt(log, prevIndex) === null) {",
  },
  {
    what: "replaces equal entries, and those behind them, by an old message",
    file: "replication.ts",
    right: "({ index, term }) => index > known && termAt(log, index) !== term,",
    wrong: "({ index }) => index > known,",
  },
  {
    what: "commits what the leader has committed, though its own entries are others",
    file: "replication.ts",
    right: "raft.commit = Math.max(raft.commit, Math.min(message.commit, index));",
    wrong: "raft.commit = Math.max(raft.commit, Math.min(message.commit, lastIndex(log)));",
  },
  {
    what: "takes what was sent for what has arrived",
    file: "replication.ts",
    right: "peer.match = Math.max(peer.match, index);",
    wrong: "peer.match = Math.max(peer.match, peer.next - 1);",
  },
  {
    what: "answers reads without asking whether it still leads",
    file: "replication.ts",
    right: "id === raft.id || (raft.peers.get(id)?.round ?? 0) >= round;",
    wrong: "id === raft.id || round >= 0;",
  },
  {
    what: "answers reads before it knows what is committed",
    file: "replication.ts",
    right:
      'if (raft.role !== "leader" || termAt(raft.log, raft.commit) !== raft.term) return false;',
    wrong: 'if (raft.role !== "leader") return false;',
  },
  {
    what: "goes back to an old snapshot",
    file: "replication.ts",
    right: "  if (index > raft.commit) {\n    if (termAt",
    wrong: "  if (index > 0) {\n    if (termAt",
  },
  {
    what: "lets a server that lost its disk vote at once",
    file: "members.ts",
    right: "{ voters, learners: [...learners, fresh] }",
    wrong: "{ voters: [...voters, fresh], learners }",
  },
  {
    what: "changes members while another change is under way",
    file: "replication.ts",
    right: 'if (membersIndex(log) > commit) return "another change of members is under way";',
    wrong: "",
  },
  {
    what: "changes members before it has committed anything",
    file: "replication.ts",
    right: 'if (termAt(log, commit) !== raft.term) return "the leader was just elected";',
    wrong: "",
  },
  {
    what: "believes the disk about entries that were replaced meanwhile",
    file: "raft.ts",
    right: "if (epoch !== raft.log.epoch || index <= raft.log.stable) return;",
    wrong: "if (epoch < 0 || index <= raft.log.stable) return;",
  },
];

/** The core with that mistake. */
export async function loadMutant({ what, file, right, wrong }: Mutant): Promise<RaftCore> {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-raft-"));
  try {
    for (const source of ["state/raft", "base/common"]) {
      cpSync(join(import.meta.dirname, "../../../src", source), join(folder, source), {
        recursive: true,
      });
    }
    const path = join(folder, "state/raft", file);
    const text = readFileSync(path, "utf8");
    assert.equal(text.split(right).length, 2, `${file} has changed: correct the mutant "${what}"`);
    writeFileSync(
      path,
      text.replace(right, () => wrong),
    );
    const parts = ["raft.ts", "members.ts"].map((name) => {
      return import(pathToFileURL(join(folder, "state/raft", name)).href);
    });
    return Object.assign({}, ...(await Promise.all(parts)));
  } finally {
    rmSync(folder, { recursive: true });
  }
}
