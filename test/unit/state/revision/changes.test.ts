// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import {
  applyCommand,
  CHANGE_SIZE_MAX,
  type ClusterState,
  type Command,
  createClusterState,
  currentRevisionNumber,
  findCompactableIndex,
} from "../../../../src/state/revision/changes.ts";
import { treeText } from "../../../../src/state/revision/revision.ts";

/** Entries that bring these files and make a revision of them. */
function commandsFor(
  base: number,
  files: Readonly<Record<string, string>>,
  request = `r${base}`,
): readonly Command[] {
  const tree = treeText(
    new Map(Object.entries(files).map(([path, text]) => [path, hash("sha256", text)])),
  );
  const parts = [...Object.values(files), tree].flatMap((text) => {
    const octets = new TextEncoder().encode(text);
    const [size, half] = [octets.length, octets.length >> 1];
    const own = { kind: "part", digest: hash("sha256", text), size } as const;
    return [
      { ...own, at: 0, data: octets.slice(0, half) },
      { ...own, at: half, data: octets.slice(half) },
    ];
  });
  const who = { author: "ada", reason: "test", atMs: 1, request };
  return [...parts, { kind: "change", base, tree: hash("sha256", tree), ...who }];
}

let index = 0;
const run = (state: ClusterState, commands: readonly Command[]) =>
  commands.map((command) => {
    index += 1;
    return applyCommand(state, index, command);
  });

test("V2: the second of two changes based on the same revision is refused", () => {
  const state = createClusterState();
  const one = run(state, commandsFor(0, { "azimuth.yaml": "zones: {}" })).at(-1);
  assert.equal(one?.kind, "accepted");
  assert.equal(one.files.size, 2);
  const two = run(state, commandsFor(0, { "azimuth.yaml": "zones: {a: b}" }, "other")).at(-1);
  assert.deepEqual(two, { kind: "conflict", request: "other", current: 1 });
});

test("V3: a duplicate change is applied once", () => {
  const state = createClusterState();
  const commands = commandsFor(0, { "azimuth.yaml": "zones: {}" });
  run(state, commands);
  assert.equal(run(state, commands).at(-1)?.kind, "repeated");
  assert.equal(currentRevisionNumber(state), 1);
});

test("files of the previous revision need not be sent again, and others must be complete", () => {
  const state = createClusterState();
  run(state, commandsFor(0, { "azimuth.yaml": "a", "zones/x": "b" }));
  const next = commandsFor(1, { "azimuth.yaml": "cc", "zones/x": "b" });
  const lacks = next.filter((one) => one.kind === "change" || one.digest !== hash("sha256", "b"));
  for (const missing of [0, 1, 2, 3]) {
    const some = lacks.filter((_, i) => i !== missing);
    assert.equal(run(state, some).at(-1)?.kind, "incomplete", `without part ${missing}`);
    // The rest of the parts is there by now, and a second copy does no harm.
    state.incoming.clear();
  }
  assert.equal(run(state, lacks).at(-1)?.kind, "accepted");
});

test("entries are kept until the change that they belong to is made", () => {
  const state = createClusterState();
  const commands = commandsFor(0, { "azimuth.yaml": "a" });
  const first = index + 1;
  run(state, commands.slice(0, 2));
  assert.equal(findCompactableIndex(state, index), first - 1);
  run(state, commands.slice(2));
  assert.equal(findCompactableIndex(state, index), index);
});

test("files of changes that were never made do not fill the memory", () => {
  const state = createClusterState();
  const part = { kind: "part", at: 0, data: new Uint8Array(1) } as const;
  const size = Math.floor(CHANGE_SIZE_MAX * 0.6);
  run(state, [{ ...part, digest: "a", size }]);
  run(state, [{ ...part, digest: "b", size }]);
  assert.deepEqual([...state.incoming.keys()], ["b"]);
  run(state, [{ ...part, digest: "c", size: CHANGE_SIZE_MAX + 1 }]);
  assert.deepEqual([...state.incoming.keys()], ["b"]);
});

test("V1: a server that starts from the saved state goes on from there", () => {
  const [whole, later] = [createClusterState(), createClusterState()];
  const first = commandsFor(0, { "azimuth.yaml": "a" });
  const from = index;
  run(whole, first);
  Object.assign(later, { revisions: whole.revisions, tree: whole.tree, index: whole.index });
  index = from;
  assert.ok(run(later, first).every((outcome) => outcome === null));
  assert.deepEqual(later, whole);
});

const forced = (
  subject: string | null,
  until: number | null | undefined,
  atMs: number,
): Command => {
  const state = until === undefined ? null : { until };
  return { kind: "forced", request: "f", subject, state, atMs };
};

test("a subject has one forced state, and expired ones are forgotten", () => {
  const state = createClusterState();
  run(state, [forced("pop:fra", 100, 1), forced("pop:iad", null, 2), forced("pop:fra", 200, 3)]);
  assert.deepEqual(
    state.forced.map(({ subject, state: { until } }) => `${subject} ${until}`),
    ["pop:iad null", "pop:fra 200"],
  );
  run(state, [forced("pop:iad", undefined, 4)]);
  assert.equal(state.forced.length, 1);
  run(state, [forced("pop:ams", null, 200)]);
  assert.deepEqual(
    state.forced.map(({ subject }) => subject),
    ["pop:ams"],
  );
  run(state, [forced(null, undefined, 201)]);
  assert.deepEqual(state.forced, []);
});

test("V4: a state change in the middle of an upload makes the sender start again", () => {
  const state = createClusterState();
  const commands = commandsFor(0, { "azimuth.yaml": "a" });
  run(state, commands.slice(0, 2));
  const about = { address: "192.0.2.4:5301", removed: false, author: "ada", atMs: 1 };
  const add = { kind: "server", request: "s", name: "ns4", ...about } as const;
  assert.deepEqual(run(state, [add, add]), [
    { kind: "done", request: "s" },
    { kind: "done", request: "s" },
  ]);
  assert.deepEqual(state.servers, [{ name: "ns4", ...about }]);
  assert.equal(run(state, commands.slice(2)).at(-1)?.kind, "incomplete");
  assert.equal(run(state, commands).at(-1)?.kind, "accepted");
});
