// SPDX-License-Identifier: Apache-2.0
/** A change that is made during a rollout stays, or its reply says that it will not. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  addZone,
  apply,
  createWorld,
  ip,
  remove,
  rollback,
  set,
} from "../../support/cluster/export-cluster.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import { createSite, httpRequest, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { requesterOf, tokensOf } from "../../support/limited.ts";
import { isLong, longTest } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";
import { runVerbAt } from "../../support/verbs.ts";

const stage = (folder: string) => `${apply(folder)} --staged --stages 50`;
const PROMOTE = "rollout promote --to 100";
const steer = (label: string) => `steer add ${label}.example.org policy=all`;

test("an API change that the staged files also make survives their rollback", async (t) => {
  const { run, step, editZone, editConfig } = await createWorld(t, { isAlone: !isLong });
  editConfig(".", { "pools web endpoints a": null, "pools web endpoints b weight": 5 });
  editZone("zone", { old: 0, both: 10, theirs: 11 });
  await run(stage("."), "endpoint remove web/a", `endpoint set web/b weight=5 v4=${ip(3)}`);
  await step([remove("old"), set("both", 10), PROMOTE], { old: "", both: "10", theirs: "11" });
  editConfig(".", { "pools web endpoints b v6": "2001:db8::1" });
  await step([apply("."), rollback(1)], { www: "3", theirs: "" });
  assert.match(await run("endpoint show web/b"), /weight\W+5/);
  assert.doesNotMatch(await run("pool show web"), /192\.0\.2\.1|2001:db8/);

  await run(addZone("shop"), "export out", apply("out"));
  editConfig("out", {
    "zones shop.example.org allowTransfer": [ip(7)],
    "policies all ttlSecs": 44,
  });
  await run(stage("out"), `zone set shop.example.org --allow-transfer ${ip(7)}`);
  await step([PROMOTE]);
  await step([rollback(5)]);
  assert.match(await run("zone settings shop.example.org"), /192\.0\.2\.7/);
});

test("a change of the field that a rollout edits reaches all clients, and outlasts the rollback", async (t) => {
  const { run, step, editZone, editConfig } = await createWorld(t, { isAlone: true });
  editConfig(".", { "pools web endpoints a v4": ip(8), "pools web endpoints b": null });
  editZone("zone", { old: 8 });
  await run(stage("."));
  assert.doesNotMatch(await run(`endpoint set web/a v4=${ip(9)}`), /rolled out/);
  await step([set("old", 7), PROMOTE], { www: "9", old: "7" });
  await step([rollback(1)], { old: "7" });
  assert.match(await run("endpoint show web/a"), /192\.0\.2\.9/);
});

longTest("the reply names what the staged zones will not serve, and nothing else", async (t) => {
  const { run, serve, site, editZone, editConfig } = await createWorld(t, { isAlone: !isLong });
  await run(
    addZone("gone"),
    addZone("back"),
    set("swap", 7),
    "export out",
    apply("out"),
    addZone("api"),
  );
  const lines = ["sub NS ns.invalid.", "moved DNAME invalid.", `plain A ${ip(8)}`, "text TXT x"];
  editZone("out/zone", { swap: 0 });
  lines.push("alias ALIAS file", "swap ALIAS file", `address A ${ip(8)}`, "cut NS ns.invalid.");
  appendFileSync(site.path("out/zone"), `${lines.join("\n")}\n`);
  site.write("out/child", zoneText(1));
  editConfig("out", {
    "zones gone.example.org": null,
    "zones child.example.org": { file: "child" },
    "zones example.org steer cdn": "all",
    "zones example.org steer a.deep": "all",
    "pools web endpoints a": null,
  });
  await run(stage("out"));
  assert.match(await run("record set example.org deep NS ns.invalid."), /will fail.*a\.deep/);
  for (const line of ["undo --yes", "record set example.org cut CNAME old.example.org."])
    assert.doesNotMatch(await run(line), /rolled out/);
  assert.match(
    await run("zone remove back.example.org", "undo --yes"),
    /back\S+ .* are ignored, because the zone is managed/,
  );
  assert.match(await run(`acme add child.example.org ${"x".repeat(43)}`), /adds the zone child/);
  const cases = [
    ["alias", set("alias", 5), "5"],
    ["swap", set("swap", 5), "5"],
    ["address", "record set example.org address ALIAS old.example.org.", "9"],
    ["a.cut", set("a.cut", 5), "5"],
    ["a.gone", set("a", 5, "gone.example.org"), "", "removes the zone gone.example.org."],
    ["b.gone", steer("b.gone"), "", "removes the zone gone.example.org."],
    ["a.sub", set("A.Sub", 5), "", "delegates sub.example.org."],
    ["b.sub", steer("b.sub"), "", "delegates sub.example.org."],
    ["a.child", set("a.child", 5), "", "adds the zone child.example.org."],
    ["a.moved", set("a.moved", 5), ",", "adds a DNAME at moved.example.org."],
    ["cdn", set("cdn", 5), "2", "steers cdn.example.org."],
    ["plain", steer("plain"), "8", "has records for plain.example.org."],
    ["moved", set("moved", 5), "5"],
    ["text", steer("text"), "2"],
    ["a.api", set("a", 5, "api.example.org"), "5"],
    ["b.api", steer("b.api"), "2"],
  ];
  for (const [, command, , cause] of cases) {
    for (const line of [`${command} --dry-run`, command])
      assert.equal(/being rolled out ?([^:]*):/.exec(await run(line))?.[1], cause, line);
  }
  const review = await run(PROMOTE);
  assert.deepEqual(review.match(/\S+ A, set at run time/g), [
    "cdn.example.org. A, set at run time",
  ]);
  assert.doesNotMatch(review, /scratch/);
  const answers = Object.fromEntries(cases.map(([label, , answer]) => [label, answer]));
  await until("the ALIAS has its address", () => serve(answers).then(() => true));
  appendFileSync(site.path("out/exported-zones/back.example.org.zone"), `a 60 A ${ip(8)}\n`);
  assert.match(
    await run(`${apply("out")} --dry-run`),
    /back\S+ .* are ignored, because the zone is managed/,
  );
  await run(rollback(2), set("other", 5), `${rollback(3)} --force`);
  await until("an overridden address gives way", () =>
    serve({ alias: "5", swap: "9" }).then(() => true),
  );
});

longTest(
  "an API zone that the files also add survives their rollback, but not its removal",
  async (t) => {
    const { run, step, site, editConfig } = await createWorld(t, { isAlone: !isLong });
    for (const [label, folder] of [
      ["plain", "."],
      ["numbered", "out"],
    ]) {
      const apex = `${label}.example.org`;
      const answers = (ours, theirs, steered) => {
        return { [`ours.${label}`]: ours, [`theirs.${label}`]: theirs, [`cdn.${label}`]: steered };
      };
      if (folder === "out") await run("export out", apply("out"));
      else await run("endpoint remove web/a");
      const before = Number(await run("revision"));
      site.write(`${folder}/${label}`, `${zoneText(1)}theirs 60 A ${ip(8)}\n`);
      editConfig(folder, { [`zones ${apex}`]: { file: label } });
      await run(stage(folder), `${addZone(label)} --allow-transfer ${ip(7)}`, set("ours", 5, apex));
      await step([steer(`cdn.${label}`), PROMOTE], answers("5", "8", "2"));
      assert.doesNotMatch(await run(rollback(before)), /no longer served/);
      await step([set("ours", 6, apex)], answers("6", "", "2"));
      assert.match(await run(`zone settings ${apex}`), /192\.0\.2\.7/);
      assert.match(
        await run(`steer remove cdn.${apex}`, rollback(before + 1)),
        /allowTransfer of the zone .* is replaced/,
      );
      editConfig(folder, { [`zones ${apex}`]: null, "policies all ttlSecs": 40 + before });
      await step([apply(folder), rollback(before + 1), rollback(before + 4)], answers("", "", ""));
      await step([rollback(before)], answers("6", "", ""));
    }
  },
);

longTest(
  "a promotion shows the changes since the review, and adds no zone that servers reject",
  async (t) => {
    const { run, step, verb, editZone, editConfig } = await createWorld(t, { isAlone: !isLong });
    const delegate = "record set example.org deep NS ns.invalid.";
    editConfig(".", { "zones example.org steer a.deep": "all", "pools web endpoints a": null });
    await run(stage("."), delegate);
    const { code, err } = await verb("one", ...PROMOTE.split(" "));
    assert.match(`${code} ${err}`, /^1 .*stays at 50 %.*will reject example\.org.*a\.deep/);
    await step([set("still", 5), "rollout abort"], { still: "5" });

    await verb("one", ...`${stage(".")},100 --stage-time 1s`.split(" "));
    await until("the servers withdraw it", async () =>
      /3 was withdrawn.*will reject example\.org/.test((await verb("one", "rollout")).out),
    );

    editZone("zone", { "a.shop": 8 });
    editConfig(".", { "zones example.org steer a.mall": "all" });
    assert.doesNotMatch(await run("record remove example.org deep NS", stage(".")), /warning/);
    for (const label of ["shop", "mall", "other"])
      assert.equal(
        /rolled out adds a\.\S+ hidden/.test(await run(addZone(label))),
        label !== "other",
        label,
      );
    assert.match(await run(PROMOTE), /a\.mall\S+ hidden .*\n.*a\.shop\S+ hidden /);
    await step([], { "a.deep": "2" });
  },
);

test("with requireForce a harmful promotion needs force, unless its revision had it", async (t) => {
  const tokens = tokensOf({ shop: [{ zones: ["shop.example.org"], manage: true }] });
  const node = ["requireForce: true", `apiAccess: ${JSON.stringify({ tokens })}`];
  const api = `127.0.0.1:${await freePort()}`;
  const world = await createWorld(t, { isAlone: true, node, api });
  const { run, step, verb, site } = world;
  appendFileSync(site.path("zone"), "sub NS ns.invalid.\na.shop TXT x\n");
  await step([stage("."), set("a.sub", 5)], { "a.sub": "5" });
  const { code, err } = await verb("one", "rollout", "promote");
  assert.match(`${code} ${err}`, /^1 .*stays at 50 %.*sub\.example/);
  assert.match((await verb("one", ...addZone("shop").split(" "))).err, /force.*a\.shop/s);
  const request = requesterOf({ daemon: { api: [`http://${api}`] } }, "shop");
  const { status, text } = await request("POST", "/api/v1/zones?force=true", {
    zone: "shop.example.org",
    nameservers: ["ns.invalid"],
  });
  assert.match(`${status} ${text}`, /^403 .*would hide records of another zone/s);
  await step(["rollout promote --to 60"]);
  const args = ["rollout", "promote", "-c", world.cluster.config("one")];
  for (const [reply, wanted] of [
    ["n", 1],
    ["y", 0],
  ]) {
    const done = await runVerbAt(site, { errIsTerminal: true, ask: async () => reply }, args);
    assert.deepEqual([done.code, /warning: .*sub\.example/.test(done.err)], [wanted, true]);
  }
  assert.match(
    await run(`${rollback(1)} --force`, `${stage(".")} --force`, PROMOTE),
    /warning: .*sub\.example/,
  );
});

for (const requireForce of [false, true]) {
  test(`a revision whose review fails ${requireForce ? "needs force" : "gets a warning"}`, async (t) => {
    const { cluster } = await createWorld(t, {
      isAlone: true,
      node: [`requireForce: ${requireForce}`],
    });
    const socket = join(stateFolder(cluster, "one"), "control.sock");
    const send = (method, path, body) =>
      httpRequest(`http://localhost/api/v1/${path}`, method, socket, body);
    const config = "zones: 1";
    const digest = hash("sha256", config);
    await send("PUT", `revisions/files/${digest}`, {
      size: config.length,
      offset: 0,
      data: btoa(config),
    });
    const { status, text } = await send("POST", "revisions", {
      files: [{ path: "azimuth.yaml", digest }],
    });
    assert.match(text, /the effects of the files could not be checked/);
    assert.equal(status >= 400, requireForce);
  });
}

longTest("a revision that removes a catalog lists its members", async (t) => {
  const zoneDefaults = { allowTransfer: ["127.0.0.0/8"] };
  const primary = await startTestDaemon(
    createSite(t, { zoneDefaults, catalogs: { "list.test": {} }, zones: {} }),
  );
  await primary.api("/api/v1/zones", "POST", { zone: "one.test", nameservers: ["ns.invalid"] });
  const { run, cluster, editConfig } = await createWorld(t, { isAlone: true });
  const settings = { primaries: [`127.0.0.1:${primary.v4.port}`], catalog: true };
  const socket = join(stateFolder(cluster, "one"), "control.sock");
  await httpRequest("http://localhost/api/v1/zones", "POST", socket, {
    zone: "list.test",
    settings,
  });
  await until("the member is served", async () => /one\.test\S+ +loaded/.test(await run("zones")));
  const review = () => run(`${apply("out")} --dry-run`);
  await run("export out");
  assert.doesNotMatch(await review(), /no longer served/);
  editConfig("out", { "zones list.test catalog": null });
  assert.match(await review(), /zones of this catalog are no longer served: 1/);
});
