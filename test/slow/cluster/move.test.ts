// SPDX-License-Identifier: Apache-2.0
/** One cluster through NAT, new addresses and a restore elsewhere. Each server has a network namespace. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { askCluster } from "../../../src/cluster/client.ts";
import { findServerPid } from "../../../src/runtime/threads/claim.ts";
import { createNewcomer, type Newcomer } from "../../support/cluster/newcomers.ts";
import { httpRequest, until, untilPasses } from "../../support/daemon.ts";
import { isLong, longTest, skipUnlessLong } from "../../support/long.ts";
import { netnsReason } from "../../support/netns.ts";
import { createStar } from "../../support/netns-star.ts";

const NAMES = ["ns1", "ns2", "ns3", "edge", "late", "spare"];
/** Longer than `join` waits for a server that has failed. */
const STALL_MS = 75_000;

const socketOf = ({ state }: Newcomer): string => join(state, "control.sock");
const askFleet = async (server: Newcomer) =>
  (await askCluster(socketOf(server), { kind: "fleet" })).value;
const readTroubles = async (server: Newcomer): Promise<string> =>
  JSON.stringify(
    (await httpRequest("http://localhost/api/v1/troubles", "GET", socketOf(server))).body,
  );

async function makeJoinLine(voter: Newcomer, role: string, { name }: Newcomer): Promise<string> {
  const { value } = await askCluster(socketOf(voter), {
    kind: "invite",
    author: "",
    role,
    lifetimeMs: 3_600_000,
  });
  return `join ${value.address} ${value.token} --name ${name}`;
}

/** Creates servers in network namespaces, with helpers for NAT, renumbering and record changes. */
async function createWorld(t: TestContext) {
  const star = createStar(t, NAMES);
  const servers = await Promise.all(
    NAMES.map((name) => createNewcomer(t, name, star.inside(name, []))),
  );
  const runOn = (name: string, line: string): string => {
    const [program, ...words] = star.inside(name, ["sh", "-ec", line]);
    return execFileSync(program, words, { encoding: "utf8", stdio: "pipe" }).trim();
  };
  runOn("hub", "nft 'add table nat; add chain nat in { type nat hook prerouting priority -100; }'");
  let changes = 0;

  return {
    star,
    servers,
    runOn,
    /** The others reach it only at `address` from now on. */
    translate(name: string, address: string): void {
      const commands = [
        "flush chain nat in",
        `add rule nat in ip daddr ${star.host(name)} drop`,
        `add rule nat in ip daddr ${address} dnat to ${star.host(name)}`,
      ];
      // One transaction: while no rule translates, Linux tracks no connections, and open ones are reset.
      runOn("hub", `nft '${commands.join("; ")}'`);
    },
    renumber(name: string): string {
      const network = star.host(name).replace(/\.2$/, "");
      runOn(name, `ip -4 address flush dev az; ip address add ${network}.64/24 dev az`);
      runOn(name, `ip route replace default via ${network}.1`);
      return `${network}.64`;
    },
    /** Changes a record, and waits until it is served at these addresses. Returns the output. */
    async change(voter: Newcomer, ...hosts: string[]): Promise<string> {
      changes += 1;
      const address = `198.51.100.${changes}`;
      const printed = await untilPasses("it takes changes", () =>
        voter.runHere(`record set example.org a A ${address}`),
      );
      for (const host of hosts) {
        await untilPasses(`${host} serves ${address}`, async () =>
          assert.equal(runOn("hub", `dig +short @${host} a.example.org`), address),
        );
      }
      return printed;
    },
  };
}

test("servers change their addresses", { skip: netnsReason(), timeout: 900_000 }, async (t) => {
  const { star, servers, runOn, translate, renumber, change } = await createWorld(t);
  const [one, two, three, edge, late, spare] = servers;
  const backup = join(one.folder, "saved.tar");
  let edgeHost = star.host("edge");

  await t.test("join and invite report a forgotten --address, and move corrects it", async () => {
    translate("ns1", "192.0.2.61");
    const printed = await one.run(
      "init --cluster --name ns1 --api *:8443 --host-names ns1.example.org",
    );
    assert.match(printed, /Console +https:..ns1\.example\.org:8443.*write ns1\.example\.org:5301/s);
    await one.runHere("zone add example.org --nameservers ns.invalid");
    const line = (await makeJoinLine(one, "follower", edge)).replace(
      star.host("ns1"),
      "192.0.2.61",
    );
    await edge.refuses(line, /advertises 10\..* run `azimuth move 192\.0\.2\.61:5301` on ns1/);

    const before = one.read("azimuth.yaml");
    const { out, err } = await one.call("invite --address 192.0.2.61");
    assert.match(out, /join 192\.0\.2\.61:5301 /);
    assert.match(err, /first run `azimuth move 192\.0\.2\.61:5301`/);
    assert.equal(one.read("azimuth.yaml"), before);

    await one.run("move 192.0.2.61:5301");
    await edge.run(`${line} --listen ${edgeHost}:53`);
    const curl = `curl -sS --noproxy '*' --cacert ${one.state}/api.crt --connect-to ::192.0.2.61:`;
    for (const host of ["192.0.2.61", "ns1.example.org"])
      assert.match(runOn("edge", `${curl} https://${host}:8443/metrics`), /401/);
  });

  await t.test("the only voter moves, and takes its follower along", async () => {
    translate("ns1", "192.0.2.62");
    assert.match(await one.run("move 192.0.2.62"), /new certificate.*has moved/s);
    await change(one, edgeHost);
  });

  await t.test("a follower moves", async () => {
    edgeHost = renumber("edge");
    await edge.run(`move ${edgeHost}`);
    await change(one, edgeHost);
  });

  await t.test(
    "join waits for a server that stalls at its start",
    { skip: skipUnlessLong },
    async () => {
      const joined = two.call(await makeJoinLine(one, "voter", two));
      const pid = await until("it starts", () => findServerPid(two.state));
      process.kill(pid, "SIGSTOP");
      await pause(STALL_MS);
      process.kill(pid, "SIGCONT");

      const { code, err } = await joined;
      assert.equal(code, 0, err);
      assert.equal(findServerPid(two.state), pid);
    },
  );

  await t.test("one of two voters moves, although there is no majority without it", async () => {
    if (!isLong) await two.run(await makeJoinLine(one, "voter", two));
    await two.refuses("move 192.0.2.62", /has the address/);
    const host = renumber("ns2");
    await two.run(`move ${host}`);
    await change(one, host);
    assert.equal((await askFleet(one)).members[1].address, `${host}:5301`);
  });

  await t.test(
    "a voter that has lost its address reports the remedy, and follows fleet add",
    { skip: skipUnlessLong },
    async () => {
      await three.run(await makeJoinLine(one, "voter", three));
      await three.kill();
      const host = renumber("ns3");
      three.serve();
      await untilPasses("it has a trouble", async () =>
        assert.match(await readTroubles(three), /cluster-port.*azimuth move/),
      );
      assert.doesNotMatch(await readTroubles(three), /as a bug|Bring back/);

      await one.run(`fleet add ns3 ${host}:5301`);
      await change(one, host);
    },
  );

  await t.test("a backup is recovered elsewhere, and lists its followers and tokens", async () => {
    await one.runHere("token add former --role admin");
    await one.run(`backup ${backup}`);
    // It fails while the follower, which may have followed the voter that has moved, is not back.
    await untilPasses("the token is revoked everywhere", () => one.runHere("token revoke former"));
    await late.run(await makeJoinLine(one, "follower", late));
    await Promise.all([one, two, three].map((voter) => voter.kill()));

    const host = star.host("spare");
    assert.match(await spare.run(`restore ${backup} --address ${host}`), /former \(admin\)/);
    spare.serve();
    await until("it runs", () => askFleet(spare));
    assert.match(await spare.run("fleet recover --yes"), /followers: edge\..*former \(admin\)/s);
    assert.ok((await makeJoinLine(spare, "voter", two)).startsWith(`join ${host}:5301 `));
    assert.equal((await askFleet(spare)).absentSubscribers[0].name, "edge");

    await edge.refuses(`move ${host}:1 --of ns1`, /does not answer at .*open that TCP port/);
    await edge.run(`move ${host} --of ns1`);
  });

  await t.test(
    "a follower that is newer than the backup is reported until it joins again",
    async () => {
      runOn("hub", `nft insert rule nat in ip daddr 192.0.2.62 dnat to ${star.host("spare")}`);
      await untilPasses("it is a trouble", async () =>
        assert.match(await readTroubles(spare), /late is shut out/),
      );
      const { code, out } = await spare.callHere("fleet");
      assert.deepEqual([code, /late: is shut out/.test(out)], [1, true], out);
      assert.match(await change(spare, edgeHost), /\blate\b/);

      await late.run(await makeJoinLine(spare, "follower", late));
      assert.equal((await askFleet(spare)).shutOut, undefined);
    },
  );
});

longTest(
  "a move to an unreachable address fails, and can be corrected",
  { skip: netnsReason() },
  async (t) => {
    const { star, servers, change } = await createWorld(t);
    const [one, two, , edge] = servers;
    const moveAndReturn = async (reason: RegExp): Promise<void> => {
      const { code, err } = await one.call("move 192.0.2.99");
      assert.match(err, reason);
      assert.deepEqual([code, err.trimEnd().split("\n").length], [1, 1]);
      await one.run(`move ${star.host("ns1")}`);
    };
    await one.run("init --cluster --name ns1");
    await one.runHere("zone add example.org --nameservers ns.invalid");

    await edge.run(await makeJoinLine(one, "follower", edge));
    await moveAndReturn(/have not reconnected: edge\. Open TCP 192\.0\.2\.99:5301/);
    await edge.run(`move ${star.host("ns1")} --of ns1`);

    await two.run(await makeJoinLine(one, "voter", two));
    await moveAndReturn(/is not connected to its cluster .* Open TCP 192\.0\.2\.99:5301/);
    await change(one, star.host("ns2"), star.host("edge"));
  },
);

longTest("all voters move at once", { skip: netnsReason() }, async (t) => {
  const { servers, renumber, change } = await createWorld(t);
  const [one, two] = servers;
  await one.run("init --cluster --name ns1");
  await one.runHere("zone add example.org --nameservers ns.invalid");
  await two.run(await makeJoinLine(one, "voter", two));
  await Promise.all([one.kill(), two.kill()]);

  const hosts = [renumber("ns1"), renumber("ns2")];
  for (const voter of [one, two]) {
    for (const [i, host] of hosts.entries()) await voter.run(`move ${host} --of ns${i + 1}`);
    voter.serve();
  }
  await change(one, ...hosts);
});

longTest(
  "a founder that is restored before its first revision can raise its serials",
  async (t) => {
    const one = await createNewcomer(t, "ns1");
    const start = async (): Promise<void> => {
      one.serve();
      await until("it takes changes", async () => (await askFleet(one))?.trouble === "");
    };
    await one.run(`init --cluster ${one.options} --start no`);
    await start();
    await one.runHere("zone add example.org --nameservers ns.invalid");
    await one.run("backup saved.tar");
    await one.kill();

    await one.run("restore saved.tar --force");
    await start();
    await one.run("fleet recover --yes");
    await untilPasses("the serial is raised", async () =>
      assert.match(String(await one.ask("example.org", "SOA")), / 1001 /),
    );

    await one.run("invite");
    await one.refuses("fleet recover --yes", /has a majority/);
  },
);

test("init prints the public address, in brackets for IPv6", async (t) => {
  const one = await createNewcomer(t, "ns1");
  const api = one.api.replace("127.0.0.1", "*");
  const { out, err } = await one.call(
    `init ${one.options} --api ${api} --address [2001:db8:5::1]:9 --start no`,
  );

  assert.match(out, /https:..\[2001:db8:5::1\]:\d+\//);
  assert.match(err, /the port of --address has no effect/);
  assert.match(one.read("azimuth.yaml"), /names:.*2001:db8:5::1/s);
});
