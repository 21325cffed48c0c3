// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { mergeTally, tallyFromPart } from "../../../../src/cluster/survey/tally.ts";
import {
  type ClusterSecondaries,
  createClusterSecondaries,
} from "../../../../src/features/zones/cluster-secondaries.ts";
import type { SurveyQuestion } from "../../../../src/state/documents/survey.ts";

test("a lasting difference of serials is a symptom of the zone, until it ends", async () => {
  let nowMs = 0;
  const cluster = {
    async ask() {
      const members = servers.map((server) => ({ report: server.reportPart() }));
      return { kind: "answer", value: { members } };
    },
    async survey(question: SurveyQuestion) {
      const tally = tallyFromPart("ns1", servers[0]!.surveyPart(question)!);
      mergeTally(tally, tallyFromPart("ns2", servers[1]!.surveyPart(question)!));
      return { ...tally, freshMs: 1000 };
    },
  };
  const servers: ClusterSecondaries[] = ["ns1", "ns2"].map((name) => {
    const host = {
      data: { node: { name, cluster: {} } },
      services: { get: () => cluster },
      transfer: { wake() {} },
      now: () => nowMs,
    };
    return createClusterSecondaries(host as never, new Map());
  });

  const findSymptoms = async (...serials: readonly number[]) => {
    for (const [i, serial] of serials.entries()) {
      const list = [{ apex: "example.org.", serial } as never];
      servers[i]!.onTransfer({ kind: "secondaries", list, removed: [] });
    }
    for (const end = nowMs + 10_000; nowMs < end; nowMs += 1000) {
      servers[0]!.tick();
      await turn();
    }
    return servers[0]!.listSymptoms();
  };

  assert.deepEqual(await findSymptoms(2, 1), [
    { kind: "serials-differ", subject: "example.org.", details: ["2 on ns1; 1 on ns2"] },
  ]);
  assert.deepEqual(await findSymptoms(2, 2), []);
});
