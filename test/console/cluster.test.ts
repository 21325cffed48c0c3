// SPDX-License-Identifier: Apache-2.0
/** The view Cluster in a real browser, with three servers and a follower. */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { test } from "node:test";
import type { Page } from "playwright-core";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { skipEtcd, startEtcd } from "../support/cluster/etcd.ts";
import { createSite, httpRequest, startTestDaemon, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { isLong, longTest, skipUnlessLong } from "../support/long.ts";
import { freePort } from "../support/ports.ts";
import { runVerb } from "../support/verbs.ts";
import { type Cluster, filesOf, NAMES, STAGED, startCluster, TOKEN } from "./cluster.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const press = (page: Page, name: string | RegExp) => page.getByRole("button", { name }).click();
const follow = (page: Page, name: string) =>
  page.getByRole("link", { name, exact: true }).first().click();
const row = (page: Page, name: string) => page.getByRole("row", { name: new RegExp(`^${name}`) });

async function confirm(page: Page, button: string, reason?: string): Promise<void> {
  const dialog = page.getByRole("dialog");
  if (reason !== undefined) await dialog.getByLabel("Reason").fill(reason);
  await dialog.getByRole("button", { name: button, exact: true }).click();
}

test("the Cluster view shows and operates three servers and a follower", {
  skip: skipBrowser,
}, async (t) => {
  const cluster = await startCluster(t);
  await cluster.apply(filesOf(1, 25), "first configuration");
  await cluster.apply(filesOf(1, 26), NASTY);
  const page = await openConsole(
    { atEnd: (end) => t.after(end) },
    `${cluster.url("ns1")}/#/cluster`,
    {
      // What a person types when the browser asks.
      httpCredentials: { username: "", password: TOKEN },
    },
  );
  // Each step needs what the one before has left.
  let skip = false;
  for (const [name, step] of Object.entries(STEPS)) {
    await t.test(name, { skip }, async () => {
      skip = true;
      await step(page, cluster);
      skip = false;
    });
  }
});

const STEPS = {
  "servers and followers show what they serve": showServers,
  "without admin there are names of files and no buttons, until the person signs in": signIn,
  "a follower and the review of a change both name the rollout": meetRollout,
  "a person follows, promotes and aborts a rollout": followRollout,
  "an abort does not hit a rollout that began meanwhile": abortLate,
  "a rollback shows its effects, and meets another admin": rollBack,
  "a rollback withdraws the rollout that it has shown": rollBackRollout,
  "a follower says where changes are made": showFollower,
  "dead servers come first, and the majority is counted": loseServers,
};

async function showServers(page: Page, cluster: Cluster): Promise<void> {
  for (const name of NAMES) await sees(row(page, name), /up to date\s+\w+\s+2 /);
  await sees(page, /Possible\s+ns\d leads.*3 of 3\s+1 more may fail/s);
  await assertView(page);
  await page.getByLabel("Find a follower").fill("nobody");
  await sees(page, /No server matches/);
  await page.getByLabel("Find a follower").fill("EDGE");
  await sees(row(page, "edge1"), /up to date/);
  await follow(page, "Rollout");
  await sees(page, /No rollout yet/);
  await cluster.apply(filesOf(2, 26), "new machine in fra", STAGED);
}

async function signIn(page: Page, cluster: Cluster): Promise<void> {
  await sees(page, /Promote and abort need the role admin, and you have the role operate/);
  await sees(page, /1 file differs from revision 2\.\s+azimuth\.yaml/);
  assert.doesNotMatch(await page.locator("main").textContent(), /192\.0\.2/);
  assert.equal(await page.getByRole("button", { name: /Abort|Promote/ }).count(), 0);
  assert.equal((await httpRequest(`${cluster.url("ns1")}/api/v1/revisions/3/diff`)).status, 403);
  await assertView(page);
  await page.getByRole("button", { name: "Sign in as admin" }).first().click();
  await confirm(page, "Enter the token");
  await sees(page, /token ops, role admin/);
  assert.equal(new URL(page.url()).hash, "#/cluster/rollout");
}

async function meetRollout(page: Page, cluster: Cluster): Promise<void> {
  await page.goto(`${cluster.url("edge1")}/#/cluster/rollout`);
  await sees(page, /Revision 3 is being rolled out.*20 % of the clients get revision 3/s);
  await follow(page, "Overview");
  await sees(page, /Follower\s+follows ns[12].*www \(rollout\)/s);
  await page.goto(`${cluster.url("ns1")}/sign-in#/steering/endpoints/web/fra1`);
  await press(page, "Edit endpoint web/fra1");
  await page.getByLabel("Weight").fill("7");
  await press(page, "Preview");
  await sees(page.getByRole("dialog"), /Revision 3 is being rolled out.*to all clients at once/s);
  await assertView(page);
  await press(page, "Close");
  await follow(page, "Cluster");
}

async function followRollout(page: Page, cluster: Cluster): Promise<void> {
  await follow(page, "Servers");
  await sees(page, /Revision 3 is being rolled out: 20 %/);
  await follow(page, "Follow the rollout");
  await cluster.untilShare("192.0.2.2", 1, 19);
  await sees(page.getByRole("table", { name: "Guards" }), /ns2\s+holds\s+SERVFAIL answers/);
  await sees(page, /Policies that it changes\s+www/);
  await sees(
    page,
    /8\s+-\s+fra1: \{ pop: fra, v4: 192.0.2.1 \}\s+8\s+\+\s+fra1: \{ pop: fra, v4: 192.0.2.2 \}/,
  );
  await press(page, "Promote to 60 %");
  await assertView(page);
  await confirm(page, "Promote to 60 %", "looks fine");
  await sees(page, /60 % of the clients get revision 3.*by token ops: looks fine/s);
  await cluster.untilShare("192.0.2.2", 20, 45);
  await assertView(page);
  await press(page, "Abort");
  await confirm(page, "Abort the rollout", "slow & 100% wrong");
  await sees(
    page,
    /Revision 3 was withdrawn.*token ops: slow & 100% wrong.*Revision 2 is in force/s,
  );
  await cluster.untilShare("192.0.2.1", 50, 50);
  await assertView(page);
}

async function abortLate(page: Page, cluster: Cluster): Promise<void> {
  await cluster.apply(filesOf(3, 26), "second try", STAGED);
  await sees(page, /clients get revision 4/);
  await press(page, "Abort");
  await cluster.ask("ns2", { kind: "move", percent: 0, author: "deploy", reason: "" });
  const files = filesOf(4, 26);
  files["azimuth.yaml"] = files["azimuth.yaml"].replace(
    "{ www: www }",
    "{ www: www, a.deep: www }",
  );
  await cluster.apply(files, "third try", STAGED);
  await confirm(page, "Abort the rollout", "typed");
  await sees(page.getByRole("dialog"), /deploy has begun that of revision 5: third try/);
  assert.equal((await cluster.ask("ns1", { kind: "rollout" })).percent, 20);
  await press(page, "Cancel");
  await sees(page, /clients get revision 5/);
  const cut = `${cluster.url("ns1")}/api/v1/zones/example.org/records/deep.example.org/NS`;
  await httpRequest(cut, "PUT", undefined, { data: ["ns.invalid."] });
  await press(page, "Promote to all");
  await sees(
    page.getByRole("dialog"),
    /would do harm.*will reject example.org.*Promote it anyway/s,
  );
  await httpRequest(cut, "DELETE");
  await confirm(page, "Promote to 100 %");
  await sees(page, /Revision 5 has reached all clients.*Roll back to revision 2/s);
  await cluster.untilShare("192.0.2.4", 50, 50);
}

/** Checks the revision history and its diffs, then rolls back while another revision is applied. */
async function rollBack(page: Page, cluster: Cluster): Promise<void> {
  const path = "/api/v1/zones/example.org/records/mail.example.org/A";
  const put = await httpRequest(cluster.url("ns1") + path, "PUT", undefined, {
    data: ["192.0.2.99"],
  });
  assert.ok(put.status < 300, put.text);
  await follow(page, "History");
  await sees(row(page, "Revision 5"), /in force\s+third try\s+deploy/);
  await sees(row(page, "Revision 3"), /withdrawn.*slow/s);
  await assertView(page);
  await follow(page, "Revision 2");
  await sees(page, /-\s+mail A 192.0.2.25\s+6\s+\+\s+mail A 192.0.2.26.*<img src/s);
  await assertView(page);
  await page.getByLabel("Compare with").selectOption("5");
  await sees(page, /from revision 5.*-\s+fra1: \{ pop: fra, v4: 192.0.2.4/s);
  await page.goBack();
  await press(page, "Roll back to revision 1");
  const dialog = page.getByRole("dialog");
  await sees(dialog, /files override\s+mail.example.org. A \(192.0.2.99\).*2 files differ/s);
  await cluster.apply(filesOf(4, 26, ', v6: "2001:db8::4"'), "add IPv6");
  await cluster.until("ns1", ({ revision }) => revision === 6);
  await confirm(page, "Roll back", "mail is broken");
  await sees(dialog, /deploy has made revision 6 meanwhile: add IPv6/);
  await sees(
    dialog,
    /replaces revision 6.*lose addresses\s+www.example.org.*no IPv6 address.*files differ/s,
  );
  await assertView(page);
  await confirm(page, "Roll back");
  await sees(row(page, "Revision 7"), /in force\s+mail is broken\s+token ops/);
  await cluster.untilMail("192.0.2.25");
  const [soa] = await ask({ host: "127.0.0.1", port: cluster.port("ns2") }, "example.org", "SOA");
  assert.ok(Number(soa.split(" ")[2]) > 1, soa);
  await cluster.untilShare("192.0.2.1", 50, 50);
}

async function rollBackRollout(page: Page, cluster: Cluster): Promise<void> {
  await press(page, "Roll back to revision 2");
  const dialog = page.getByRole("dialog");
  await sees(dialog, /replaces revision 7/);
  await cluster.apply(filesOf(5, 25), "fourth try", STAGED);
  await cluster.until("ns1", ({ rollout }) => rollout?.revision === 8);
  await confirm(page, "Roll back");
  await sees(dialog, /Revision 8, which 20 % of the clients have.*deploy has made revision 8/s);
  assert.equal((await cluster.ask("ns1", { kind: "rollout" })).percent, 20);
  await confirm(page, "Roll back");
  await sees(row(page, "Revision 9"), /in force\s+return to revision 2/);
  await sees(row(page, "Revision 8"), /withdrawn/);
  await cluster.untilMail("192.0.2.26");
}

async function showFollower(page: Page, cluster: Cluster): Promise<void> {
  await page.goto(`${cluster.url("edge1")}/#/cluster`);
  await sees(page, /is a follower.*are made on ns1 or ns2.*Follows\s+ns[12].*up to date/s);
  await assertView(page);
  await follow(page, "History");
  await follow(page, "Revision 9");
  await sees(page, /return to revision 2.*whole history/s);
  await assertView(page);
  const shown = {
    steering: /www/,
    zones: /example\.org/,
    "zones/example.org/settings": /shares this file/,
  };
  for (const [address, text] of Object.entries(shown)) {
    await page.goto(`${cluster.url("edge1")}/#/${address}`);
    await sees(page.locator(".view"), text);
    const changes = page.getByRole("button", { name: /^(New|Edit|Delete|Import|Write)/ });
    assert.equal(await changes.count(), 0, address);
  }
}

async function loseServers(page: Page, cluster: Cluster): Promise<void> {
  await page.goto(`${cluster.url("ns1")}/#/cluster`);
  await cluster.end("ns3");
  await cluster.end("edge1");
  const first = page.getByRole("table", { name: "Servers" }).getByRole("row").nth(1);
  await sees(first, /^ns3\s+unreachable/);
  await sees(page, /Possible.*2 of 3\s+No more may fail/s);
  await sees(row(page, "edge1"), /unreachable/);
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  const broken = { ...filesOf(1, 26), "example.org.zone": zoneText(9, "mail A 300") };
  await cluster.apply(broken, "a mistake");
  await sees(row(page, "ns2"), /refuses revision 10.*example\.org\.zone:5/s);
  await assertView(page);
  await sees(
    page.getByRole("region", { name: "Troubles" }),
    /^(?!.*cluster\/config).*example\.org\.zone:5/s,
  );
  await follow(page, "History");
  await sees(page, /Revision 10: Refused by ns1, ns2/);
  await follow(page, "See why");
  await cluster.end("ns2");
  await sees(page, /No change is possible.*Not possible.*1 of 3\s+No majority/s);
  await assertView(page);
}

test("with etcd, the Cluster view handles a rollback, a failed guard and an etcd outage", {
  skip: skipUnlessLong || skipBrowser || skipEtcd,
}, async (t) => {
  const etcd = await startEtcd(t);
  const cluster = await startCluster(t, etcd.url);
  const port = await freePort();
  const web = createServer((socket) => socket.destroy()).listen(port, "127.0.0.1");
  t.after(() => web.close());
  const probed = (more: string) => {
    const files = filesOf(1, 25);
    const config = files["azimuth.yaml"]
      .replace("192.0.2.1 }", `127.0.0.1 }${more}`)
      .replace("  web:", "  web:\n    probes: [tcp]");
    const probe = `{ kind: tcp, port: ${port}, intervalMs: 1000, retries: 0, timeoutMs: 900 }`;
    return { ...files, "azimuth.yaml": `${config}probes: { tcp: ${probe} }\n` };
  };
  await cluster.apply(probed(""), "first configuration");
  await cluster.apply(filesOf(1, 26), "a mistake");
  const url = `${cluster.url("ns1")}/sign-in#/cluster`;
  const httpCredentials = { username: "", password: TOKEN };
  const page = await openConsole({ atEnd: (end) => t.after(end) }, url, { httpCredentials });
  await sees(page, /Possible\s+Agreed through etcd.*2 of 2.*Latest revision\s+2/s);
  await follow(page, "History");
  await press(page, "Roll back to revision 1");
  await sees(page.getByRole("dialog"), /2 files differ/);
  await confirm(page, "Roll back");
  await cluster.untilMail("192.0.2.25");
  await follow(page, "Rollout");
  // Nothing listens at the new address.
  await cluster.apply(probed("\n      fra2: { pop: fra, v4: 127.0.0.2 }"), "new machine", STAGED);
  // The servers withdraw it after a while, also if the browser has missed that moment.
  await sees(
    page,
    /A guard fails.*guard success on ns.*fails\s+Passed probes|withdrawn.*guard success/s,
  );
  await assertView(page);
  await etcd.kill();
  await follow(page, "Servers");
  await sees(page, /Not possible/);
  await assertView(page);
});

longTest(
  "a single server is shown in the Cluster view and can be reloaded",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const site = createSite(t, { zones: { "example.org": { file: "a.zone" } } });
    site.write("a.zone", zoneText(1));
    const server = await startTestDaemon(site);
    const url = server.daemon.api.find((one) => one.startsWith("http://"));
    const page = await openConsole(site, `${url}/#/cluster/history`);
    await sees(page, /works alone.*State\s+ready.*Table memory/s);
    await press(page, "Reload");
    await sees(page, /were read again/);
    await page.getByText(/^\d+ threads$/).click();
    await sees(row(page, "udp-0"), /running/);
    await assertView(page);
    site.write("a.zone", zoneText(2, "www A 300"));
    await press(page, "Reload");
    await sees(page, /Errors of the last reload.*a\.zone:5/s);
    await assertView(page);
    await press(page, "Sign in");
    await sees(page.getByRole("dialog"), /azimuth token add NAME --role admin/);
    await assertView(page);
    const { token } = JSON.parse(
      (await runVerb(site, ..."token add me --role admin --json".split(" "))).out,
    );
    const signed = await openConsole(site, `${url}/`, {
      httpCredentials: { username: "", password: token },
    });
    await press(signed, "Sign in");
    await confirm(signed, "Enter the token");
    await sees(signed, /token me, role admin/);
  },
);
