// SPDX-License-Identifier: Apache-2.0
/** Many steered names, of the files and of the API. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildResourceListReply } from "../../../../src/features/resources/list.ts";
import { findZoneByApex } from "../../../../src/steering/resource/changes.ts";
import { withCombined } from "../../../../src/steering/resource/overlay/combine.ts";
import { iterateSteeredNames } from "../../../../src/steering/resource/steered-names.ts";
import { changeOf, createWorld } from "../../steering/resource/overlay/support.ts";

const labels = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const steer = (list: readonly string[]) => Object.fromEntries(list.map((label) => [label, "web"]));
const files = (more: object = {}) => ({
  zones: {
    "example.org": { steer: { ...steer(labels("f", 40)), ...more } },
    "example.net": { file: "net", steer: steer(labels("f", 5)) },
  },
});
const put = (label: string, value: unknown) =>
  changeOf(`names example.org. ${label}.example.org.`, { value });

function createMany() {
  const world = createWorld(files());
  world.change(...labels("a", 60).map((label) => put(label, "web")), put("f3", null));
  const owners = () => {
    const { steered } = findZoneByApex(
      withCombined(world.files.state, world.merged()),
      "example.org.",
    )!;
    return [...iterateSteeredNames(steered)].map(({ owner }) => owner.split(".")[0]!);
  };
  return { world, owners };
}

test("the parts of the list add up to the whole list, across all zones", async () => {
  const merged = createMany().world.merged();
  for (const [changed, count] of [
    ["false", 105],
    ["true", 61],
  ] as const) {
    const idsOf = async (page: { limit?: number; cursor: string }) => {
      const { document, headers } = await buildResourceListReply(
        merged,
        { ...page, changed },
        "/r",
      );
      const names = (document as { kind: string; id: string }[]).filter(
        ({ kind }) => kind === "names",
      );
      const query = /\?(.*)>/.exec(headers?.["link"] ?? "")?.[1];
      return { ids: names.map(({ id }) => id), next: new URLSearchParams(query).get("cursor") };
    };
    const parts: string[] = [];
    for (let cursor: string | null = ""; cursor !== null; ) {
      const part = await idsOf({ limit: 13, cursor });
      parts.push(...part.ids);
      cursor = part.next;
    }
    assert.equal(parts.length, count);
    assert.deepEqual(parts, (await idsOf({ cursor: "" })).ids.sort());
  }
});

test("an edit of the files is merged with the names of the API, name by name", () => {
  const { world, owners } = createMany();
  const all = [...labels("a", 60), ...labels("f", 40), "www"].sort();
  assert.deepEqual(
    owners(),
    all.filter((one) => one !== "f3"),
  );
  const { overridden } = world.edit(files({ a55: { policy: "web", types: ["A"] }, f9: null }));
  assert.deepEqual(
    overridden.map((line) => line.split(",")[0]),
    ["steered name a55.example.org."],
  );
  assert.deepEqual(
    owners(),
    all.filter((one) => one !== "f3" && one !== "f9"),
  );
  const wrong = world.prepare([put("z", "none")]);
  assert.ok("refusal" in wrong && wrong.refusal.errors[0]!.field.includes("z.example.org."));
  assert.equal(world.edit({ zones: { "example.org": null } }).suspended.size, 59);
});

test("the refusal of a loss counts all affected names", () => {
  const refused = createMany().world.prepare([changeOf("pools  edge", { set: { drain: true } })]);
  assert.ok("refusal" in refused);
  assert.match(
    refused.refusal.errors[0]!.detail,
    /^f0.example.net., f1.example.net., f2.example.net. and 102 more: /,
  );
});
