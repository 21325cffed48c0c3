// SPDX-License-Identifier: Apache-2.0
/** `azimuth init`, `invite` and `join`, with real processes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { suite, type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect, createServer as createTlsServer } from "node:tls";
import { askVoter } from "../../../src/cluster/identity/caller.ts";
import {
  derivePublicKey,
  issueServerCertificate,
  makeKey,
} from "../../../src/cluster/identity/certificates.ts";
import { PROTOCOL } from "../../../src/cluster/protocol.ts";
import { encodeFrame, receiveFrames } from "../../../src/runtime/net/frames.ts";
import { createNewcomer, type Newcomer } from "../../support/cluster/newcomers.ts";
import { httpRequest, until, untilPasses, zoneText } from "../../support/daemon.ts";
import { rdataOf, startLoad } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";

const DAY_MS = 86_400_000;
const joinLine = (at: Newcomer, token: string, one: Newcomer) =>
  `join ${at.address} ${token} ${one.options}`;
const identity = (one: Newcomer, file: string): string => one.read(`state/identity/${file}`);
const authorityOf = (one: Newcomer) => ({
  ca: identity(one, "ca.pem"),
  caKey: identity(one, "ca.key"),
});
const setRecord = (on: Newcomer, last: number) =>
  on.runHere(`record set example.org a A 192.0.2.${last}`);
const serves = (one: Newcomer, last: number) =>
  until(
    `${one.name} serves ${last}`,
    async () => (await one.ask("a.example.org"))[0] === `192.0.2.${last}`,
  );

/** The token that each has joined with. */
const used = new WeakMap<Newcomer, string>();

/** The first one founds the cluster. Names that begin with `edge` follow it. */
async function createCluster(t: TestContext, ...names: string[]): Promise<Newcomer[]> {
  const all = await Promise.all(names.map((name) => createNewcomer(t, name)));
  const [first, ...others] = all;
  const printed = await first.run(`init --cluster ${first.options}`);
  await first.runHere("zone add example.org --nameservers ns.invalid --dnssec on");
  await setRecord(first, 1);
  for (const one of others) {
    const role = one.name.startsWith("edge") ? "follower" : "voter";
    const token =
      one.name === "ns2"
        ? /azimuth join \S+ (\S+)/.exec(printed)![1]
        : await first.runHere(`invite ${role} --many -q`);
    await one.run(joinLine(first, token, one));
    used.set(one, token);
    assert.deepEqual(await one.ask("a.example.org"), ["192.0.2.1"], "it is up to date, as it says");
  }
  return all;
}

/** Stands between a new server and a voter, with these files. */
async function passOn(t: TestContext, voter: Newcomer, files: { ca: string }) {
  const to = { host: "127.0.0.1", port: Number(voter.address.split(":")[1]), ca: files.ca };
  const heard: string[] = [];
  const server = createTlsServer(files, (socket) => {
    receiveFrames(
      socket.on("error", () => {}),
      1 << 24,
      (question) => {
        heard.push(question.kind);
        void askVoter(to, question).then(({ value }) =>
          socket.end(encodeFrame({ value, error: "" })),
        );
      },
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return { address: `127.0.0.1:${server.address().port}`, heard };
}

/** What a voter first sends to a caller with these files; null if it ends the connection. */
async function greet(voter: Newcomer, files: object, hello: object): Promise<unknown> {
  const port = Number(voter.address.split(":")[1]);
  const socket = connect({ host: "127.0.0.1", port, servername: voter.name, ...files });
  const frames = [
    { protocol: PROTOCOL, index: 0, ...hello },
    { kind: "ask", id: 1, question: { kind: "time" } },
  ];
  socket
    .on("error", () => {})
    .write(Buffer.concat(frames.slice(0, "index" in hello ? 1 : 2).map(encodeFrame)));
  return new Promise((resolve) => {
    receiveFrames(socket, 1 << 24, (frame) => resolve(frame.kind));
    socket.on("close", () => resolve(null));
  }).finally(() => socket.destroy());
}

suite("setting up", { concurrency: 3 }, () => {
  test("init starts a server with safe settings, and overwrites nothing", async (t) => {
    const one = await createNewcomer(t, "ns1");
    const taken = createServer().listen(one.server.port, "127.0.0.1");
    await once(taken, "listening");
    await one.refuses(`init ${one.options}`, /another program uses this address.*--listen/);
    assert.deepEqual(readdirSync(one.folder), []);
    await once(taken.close(), "close");
    const link = new RegExp(`Console +http://${one.api}/#link=(\\S+)`);
    const [, secret] = link.exec(await one.run(`init ${one.options}`))!;
    const sessions = `http://${one.api}/api/v1/sessions`;
    assert.equal((await httpRequest(sessions, "POST", undefined, { secret })).status, 201);
    const body = { name: "example.net", nameservers: ["ns.invalid"] };
    assert.equal(
      (await httpRequest(`http://${one.api}/api/v1/zones`, "POST", undefined, body)).status,
      401,
    );
    const written = one.read("azimuth.yaml");
    await one.refuses(`init ${one.options}`, /exists already/);
    assert.equal(one.read("azimuth.yaml"), written);
    assert.match(await one.run("check"), /No findings/);

    await one.runHere("zone add example.net --nameservers ns.invalid");
    assert.match(await one.runHere("zone dump example.net"), /SOA.* 14400 3600 604800 300/);
  });

  test("a running server becomes the first voter without a gap, and keeps its keys", async (t) => {
    const [one, two] = [await createNewcomer(t, "ns1"), await createNewcomer(t, "ns2")];
    await one.run(`init ${one.options}`);
    writeFileSync(join(one.folder, "zone"), zoneText(1, "www A 192.0.2.7"));
    const zones = "zones:\n  example.org: { file: zone, dnssec: on } # ours\n";
    writeFileSync(
      join(one.folder, "azimuth.yaml"),
      one.read("azimuth.yaml").replace("zones: {}\n", zones),
    );
    await one.run("reload");
    await setRecord(one, 1);
    const keys = await one.ask("example.org", "DNSKEY");
    assert.notEqual(keys.length, 0);
    const check = ({ answers }) => assert.deepEqual(rdataOf(answers), ["192.0.2.1"]);
    const load = startLoad(one.server, {
      clients: 2,
      query: { name: "a.example.org", type: "A" },
      check,
    });
    await two.run(joinLine(one, await one.run(`invite -q --address ${one.address}`), two));
    await load.stop();
    assert.equal(load.lost(), 0);
    assert.match(one.read("azimuth.yaml"), /# ours/);
    assert.deepEqual(await two.ask("www.example.org"), ["192.0.2.7"]);
    assert.deepEqual(await two.ask("example.org", "DNSKEY"), keys);
    await setRecord(two, 2);
    await serves(one, 2);
  });

  test("a bad token, name or address gives a one-line error, and the next try works", async (t) => {
    const [[one], [stranger]] = await Promise.all([
      createCluster(t, "ns1"),
      createCluster(t, "other"),
    ]);
    const two = await createNewcomer(t, "ns2");
    const [expired, revoked] = [
      await one.runHere("invite -q --expires 1s"),
      await one.runHere("invite -q"),
    ];
    const refuses = (token: string, reason: RegExp, more = "") =>
      two.refuses(joinLine(one, token, two) + more, reason);
    await pause(1000);
    await refuses(expired, /expired: run `azimuth invite`/);
    await one.runHere("invite --revoke");
    await refuses(revoked, /revoked: run `azimuth invite`/);
    const token = await one.runHere("invite -q");
    await refuses(token.slice(0, -3), /join token is incomplete or mistyped/);
    await refuses(`${token.slice(0, -32)}${"0".repeat(32)}`, /token is wrong/);
    await refuses(await stranger.runHere("invite -q"), /not for the cluster at/);
    await refuses(
      (await one.runHere("invite follower -q")).replace("follower", "voter"),
      /is for a follower/,
    );
    await refuses(token, /already has a server named ns1: use --name/, " --name ns1");
    await refuses(
      token,
      /another program uses this address.*--address/,
      ` --address ${stranger.address}`,
    );
    await two.refuses(`join ${two.address} ${token} ${two.options}`, /no voter answers/);
    assert.ok(!existsSync(join(two.folder, "azimuth.yaml")));

    writeFileSync(
      join(two.folder, "azimuth.yaml"),
      "zones: {}\nzoneDefaults: { allowQuery: [] }\n",
    );
    await two.refuses(`join ${one.address} ${token} --force`, /could become public/);
    rmSync(join(two.folder, "azimuth.yaml"));

    await two.run(`${joinLine(one, token, two)} --start no`);
    assert.doesNotMatch(
      await one.runHere("fleet"),
      /ns2/,
      "one that never starts is no part of the majority",
    );
    await setRecord(one, 2);
    await two.run(joinLine(one, token, two));
    await serves(two, 2);
    await two.refuses(
      `join ${one.address} ${token} --api *:1`,
      /--api differs from node\.api in .*: edit that file/,
    );
    await stranger.refuses(`join ${one.address} ${token}`, /belongs to another cluster/);
  });

  test("followers have no secrets, and follow voters that joined after them", async (t) => {
    const [one, edge, two, three] = await createCluster(t, "ns1", "edge", "ns2", "ns3");
    const files = readdirSync(join(edge.state, "identity")).sort();
    assert.deepEqual(files, ["ca.pem", "members.json", "server.key", "server.pem"]);
    assert.equal(statSync(join(two.state, "identity/signing.secret")).mode & 0o777, 0o600);
    await edge.refuses("invite", /run this command on a voter/);
    await one.runHere("zone add late.example --nameservers ns.invalid");
    const url = "http://localhost/api/v1/zones/late.example/settings";
    const signed = { settings: { dnssec: "on" } };
    const { status, body } = await httpRequest(
      url,
      "POST",
      join(two.state, "control.sock"),
      signed,
    );
    assert.equal(status, 200);
    for (const each of [edge, one, two, three].filter(({ name }) => !body.absent.includes(name)))
      assert.equal(
        (await each.ask("late.example", "DNSKEY")).length,
        1,
        `${each.name} has signed it`,
      );
    await two.runHere("fleet remove ns1");
    await one.kill();
    await untilPasses("changes are accepted", () => setRecord(three, 2));
    await serves(edge, 2);
    await edge.kill();
    await setRecord(three, 3);
    edge.serve();
    await serves(edge, 3);
    assert.deepEqual(
      await edge.ask("example.org", "DNSKEY"),
      await two.ask("example.org", "DNSKEY"),
    );
  });

  longTest("after a restart a change names the follower that has not returned", async (t) => {
    const [one, edge] = await createCluster(t, "ns1", "edge");
    await Promise.all([one.kill(), edge.kill()]);
    one.serve();
    const { out, err } = await until("changes are accepted", async () => {
      const done = await one.callHere("record set example.org a A 192.0.2.2");
      return done.code === 0 && done;
    });
    assert.match(out + err, /\bedge\b/);
    assert.match((await one.callHere("fleet")).out, /\bedge\b/);
  });

  test("a removed server is shut out, even with the key of the authority, until it joins again", async (t) => {
    const [one, two, three, edge] = await createCluster(t, "ns1", "ns2", "ns3", "edge");
    const { ca } = authorityOf(one);
    const own = (each: Newcomer) => ({
      ca,
      cert: identity(each, "server.pem"),
      key: identity(each, "server.key"),
    });
    const follow = (each: Newcomer) =>
      greet(one, own(each), { kind: "follow", name: each.name, index: 0 });
    assert.notEqual(await follow(three), null);
    for (const name of ["ns3", "edge"]) await one.runHere(`fleet remove ${name}`);
    for (const each of [three, edge])
      await until(`${each.name} is refused`, async () => (await follow(each)) === null);
    const key = makeKey();
    const cert = await issueServerCertificate(authorityOf(three), {
      name: "ns2",
      role: "voter",
      key: derivePublicKey(key),
    });
    assert.equal(await greet(one, { ca, cert, key }, { kind: "hello", name: "ns2" }), "stranger");
    const impostor = await passOn(t, one, { ca, cert, key });
    const fresh = await createNewcomer(t, "fresh");
    await fresh.refuses(
      `join ${impostor.address} ${await one.runHere("invite follower -q")} ${fresh.options}`,
      /not a voter of the cluster/,
    );
    assert.deepEqual(impostor.heard, ["authority", "proof"], "it did not get the secret");
    await until("the follower is cut off", async () =>
      /removed/.test((await edge.callHere("fleet")).out),
    );
    for (const voter of [one, two])
      await until(
        `${voter.name} misses nobody`,
        async () => !/edge|ns3/.test(await setRecord(voter, 2)),
      );
    for (const each of [three, edge])
      await each.refuses(
        `join ${one.address} ${used.get(each)}`,
        /removed after it had used this token/,
      );
    for (const each of [three, edge])
      assert.deepEqual(await each.ask("a.example.org"), ["192.0.2.1"]);
    await one.refuses("fleet add ns3", /azimuth join/);
    await three.kill();
    rmSync(three.state, { recursive: true });
    await three.run(`join ${two.address} ${await one.runHere("invite -q")}`);
    await edge.run(`join ${three.address} ${await one.runHere("invite follower -q")}`);
    for (const each of [three, edge])
      assert.deepEqual(
        await each.ask("a.example.org"),
        ["192.0.2.2"],
        "it is up to date, as it says",
      );
  });

  test("expired certificates are renewed, and a backup has the identity", async (t) => {
    const all = await createCluster(t, "ns1", "ns2", "edge");
    const [one, two, edge] = all;
    await one.run("backup saved.tar");
    for (const each of all) {
      await each.kill();
      const member = {
        name: each.name,
        role: each === edge ? "follower" : "voter",
        key: derivePublicKey(identity(each, "server.key")),
      };
      const expired = await issueServerCertificate(
        authorityOf(one),
        member,
        Date.now() - 400 * DAY_MS,
      );
      writeFileSync(join(each.state, "identity/server.pem"), expired);
    }
    for (const each of all) each.serve();
    await untilPasses("changes are accepted", () => setRecord(two, 2));
    await serves(edge, 2);
    await Promise.all([one.kill(), two.kill()]);
    rmSync(one.state, { recursive: true });
    await one.run("restore saved.tar --force");
    one.serve();
    await untilPasses("it is recovered", () => one.run("fleet recover --yes"));
    const fresh = await untilPasses("it invites", () => one.runHere("invite -q"));
    await two.refuses(`join ${one.address} ${fresh}`, /recovered without ns2: stop it, move/);
    rmSync(join(two.state, "cluster"), { recursive: true });
    await untilPasses("another joins", async () =>
      two.run(`join ${one.address} ${await one.runHere("invite -q")}`),
    );
    await setRecord(two, 3);
    await serves(edge, 3);
  });
});
