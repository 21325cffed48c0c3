// SPDX-License-Identifier: Apache-2.0
/** A cluster that answers the command line without servers. */

import { hash } from "node:crypto";
import { identifyFolder } from "../../../../src/features/cluster/checkout.ts";
import type {
  ClusterDocument,
  ClusterQuestion,
  ClusterReply,
  RolloutDocument,
} from "../../../../src/state/revision/documents.ts";
import type { Revision } from "../../../../src/state/revision/revision.ts";
import type { AllActions } from "./fake.ts";

/** The fake has no API, so a change of the configuration begins with this note. */
export const NO_REVIEW =
  "azimuth: the effects of the new files could not be checked: the socket does not exist\n";

const octets = (text: string): Uint8Array => new TextEncoder().encode(text);
const member = (name: string, revision: number) => ({
  name,
  address: "192.0.2.1:5301",
  role: "follower",
  since: "2026-12-20T10:00:00.000Z",
  revision,
  revisionSince: null,
  reasons: [],
});
export const revisionOf = (number: number): Revision => {
  // The user and the folder of the fake terminal.
  const folderId = identifyFolder("ops", "/etc/here");
  return { number, atMs: 0, author: "ada", reason: "more", folderId, request: "", tree: "" };
};

const noRollout: RolloutDocument = {
  revision: 0,
  author: "",
  reason: "",
  at: null,
  percent: 0,
  since: null,
  movedBy: "",
  why: "",
  stages: [],
  stageSecs: 0,
  next: null,
  obstacles: [],
  servers: [],
};

/** A cluster whose revisions are texts of azimuth.yaml. */
export function clusterOf(texts: string[], next = "") {
  let rollout = noRollout;
  const asked: ClusterQuestion[] = [];
  const names = ["ns1", "ns2"];
  const kept: string[] = [];
  const files = (number: number) =>
    number === 0 ? [] : [["azimuth.yaml", hash("sha256", texts[number - 1]!)]];
  const answer = (question: ClusterQuestion): unknown => {
    switch (question.kind) {
      case "history":
        return texts.map((_, i) => revisionOf(i + 1));
      case "files": {
        const number = question.revision ?? texts.length;
        return { revision: number === 0 ? null : revisionOf(number), files: files(number) };
      }
      case "content":
        return question.digests.map((one) => octets(texts.find((t) => hash("sha256", t) === one)!));
      case "change":
        if (question.base !== texts.length) return { kind: "conflict", current: texts.length };
        if (rollout.percent > 0) return { kind: "busy", revision: 9, percent: rollout.percent };
        if (question.staged !== undefined) {
          const { stages = [5, 30, 100], stageSecs = 600 } = question.staged;
          const [percent = 0, after = 0] = stages;
          const following = { percent: after, inSecs: stageSecs };
          rollout = { ...noRollout, revision: 9, percent, stages, stageSecs, next: following };
          return { kind: "accepted", revision: revisionOf(9) };
        }
        texts.push(next);
        return { kind: "accepted", revision: revisionOf(texts.length) };
      case "rollout":
        return rollout;
      case "move": {
        const { author: movedBy, reason: why } = question;
        const percent = question.percent ?? rollout.next?.percent ?? 0;
        rollout = { ...rollout, percent, movedBy, why, next: null };
        return rollout;
      }
      case "server":
        if (question.removed) names.splice(names.indexOf(question.name), 1);
        else names.push(question.name);
        return { kind: "done" };
      case "keep":
        kept.push(new TextDecoder().decode(question.data));
        return { kind: "done" };
      case "piece":
      case "forced":
        return { size: 1, offset: 0, data: octets("a") };
      case "fleet": {
        const members = names.map((name) => member(name, texts.length));
        const about = { name: "ns1", leader: "ns1", term: 1, trouble: "", rollout: null };
        return { ...about, revision: texts.length, members } as ClusterDocument;
      }
    }
  };
  const actions: Partial<AllActions> = {
    askCluster: async (_, question): Promise<ClusterReply> => {
      asked.push(question);
      return { kind: "answer", value: answer(question) };
    },
    sharedFiles: async () => ({
      files: [{ path: "azimuth.yaml", digest: hash("sha256", next), octets: octets(next) }],
    }),
  };
  return { texts, asked, actions, answer, kept };
}
