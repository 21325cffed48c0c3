// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { openLine } from "../../../../src/cluster/signed/line.ts";
import { type PendingAnswer, SURVEY_LINE } from "../../../../src/cluster/survey/messages.ts";
import { decodeTally, encodeTally, tallyFromPart } from "../../../../src/cluster/survey/tally.ts";
import { openMemberSurveys, surveyOverRaft } from "../../../../src/cluster/survey/thread.ts";
import { addSum, type Sums, sumOf } from "../../../../src/state/documents/survey.ts";

/** One query a second in each of 360 steps, and one trouble. */
function partOf(rank = 0) {
  const sums: Sums = new Map();
  for (let step = 0; step < 360; step += 1) addSum(sums, "queries", 1, step);
  return { sums, notes: new Map([["disk", { text: `rank ${rank}`, rank }]]) };
}

const answer = (name: string, rank = 0): PendingAnswer => ({
  name,
  tally: Promise.resolve(encodeTally(tallyFromPart(name, partOf(rank)))),
});

async function survey(
  t: TestContext,
  followers: () => readonly PendingAnswer[],
): Promise<Uint8Array> {
  const server = { name: "ns1", stateFolder: t.name };
  const control = openLine(server.stateFolder, async () => partOf(), SURVEY_LINE);
  const surveys = openMemberSurveys(server, {
    others: surveyOverRaft(async () => null),
    publishing: { survey: followers, absent: () => [] },
    document: () => ({ members: [] }),
  });
  const keepAlive = setInterval(() => {}, 1000);
  t.after(() => [control.close(), surveys.close(), clearInterval(keepAlive)]);
  return surveys.whole({ kind: "survey", question: { topic: "pops" } });
}

test("each of 500 followers adds little more than its name to the size of the answer", async (t) => {
  const names = Array.from({ length: 500 }, (_, i) => `edge${i}`);
  const octets = await survey(t, () =>
    names.map((name) => answer(name, name === "edge77" ? 1 : 0)),
  );
  const { sums, notes, counted } = decodeTally(octets);
  assert.deepEqual([counted.size, sumOf(sums, "queries", 359)], [501, 501]);
  const servers = ["edge77", "edge0", "edge1", "edge10", "edge100"];
  assert.deepEqual(notes.get("disk"), { text: "rank 1", rank: 1, servers, count: 501 });
  assert.ok(octets.length < encodeTally(tallyFromPart("ns1", partOf())).length + 500 * 10);
});

test("a follower counts once, and one with a bad answer or none hides no other", async (t) => {
  const octets = await survey(t, () => [
    answer("twice"),
    answer("twice"),
    { name: "garbled", tally: Promise.resolve(new Uint8Array([1, 2, 3])) },
    { name: "huge", tally: Promise.resolve(new Uint8Array(2 ** 21)) },
    { name: "silent", tally: new Promise(() => {}), behind: ["leaf"] },
  ]);
  const { sums, counted, missing } = decodeTally(octets);
  assert.deepEqual([[...counted].sort(), sumOf(sums, "queries")], [["ns1", "twice"], 2]);
  assert.deepEqual([...missing.keys()].sort(), ["garbled", "huge", "leaf", "silent"]);
});
