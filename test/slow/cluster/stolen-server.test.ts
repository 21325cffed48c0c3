// SPDX-License-Identifier: Apache-2.0
/** The commands of docs/stolen-server.md. Each step shows what the stolen server can do before them, and not after. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { stringify } from "yaml";
import { readRegular } from "../../../src/base/system/file.ts";
import { createEtcdClient } from "../../../src/cluster/etcd/client.ts";
import { askVoter } from "../../../src/cluster/identity/caller.ts";
import { derivePublicKey, makeKey } from "../../../src/cluster/identity/certificates.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { signRequest } from "../../../src/dns/protocol/tsig.ts";
import { readSecret, unseal } from "../../../src/runtime/keys/seal.ts";
import { tsigCrypto } from "../../../src/runtime/net/tsig.ts";
import { skipTls } from "../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createNewcomer, type Newcomer } from "../../support/cluster/newcomers.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { type Cluster, isWhole } from "../../support/cluster.ts";
import { httpRequest, launcherEnv, PATIENCE_MS, until, untilPasses } from "../../support/daemon.ts";
import { ask, exchange, parse } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { LAUNCHER } from "../../support/program.ts";
import { updatedZone } from "../../support/zones/dynamic-zone.ts";

const PAGE = readFileSync(join(import.meta.dirname, "../../../docs/stolen-server.md"), "utf8");
const skip = skipTls || (findDaemon("curl") === null && "needs curl");

/** The blocks of commands under a heading. */
function readBlocks(heading: string): string[] {
  const section = PAGE.split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`))!;
  return Array.from(section.matchAll(/^```sh\n(.*?)^```/gms), ([, block]) => block!);
}

interface Machine {
  /** Takes the place of /etc/azimuth, and has the state folder. */
  readonly folder: string;
  readonly restart?: (unit: string) => Promise<void>;
  readonly env?: Readonly<Record<string, string>>;
}

async function runBlock({ folder, restart, env }: Machine, block: string): Promise<string> {
  const local = block.replaceAll("/var/lib/azimuth", "state").replaceAll("/etc/azimuth", ".");
  const options = { cwd: folder, env: { ...launcherEnv(), PATH: process.env["PATH"], ...env } };
  const azimuth = `azimuth() { "${process.execPath}" "${LAUNCHER}" "$@" -c azimuth.yaml; }`;

  let printed = "";
  for (const line of local.replaceAll("\\\n", "").trim().split("\n")) {
    const unit = /^systemctl restart (\w+)$/.exec(line)?.[1];
    if (unit !== undefined) await restart!(unit);
    else
      printed += (await promisify(execFile)("sh", ["-c", `${azimuth}; ${line}`], options)).stdout;
  }
  return printed;
}

function writeBelow(folder: string, path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

const [FRA, LHR] = ["192.0.2.1", "192.0.2.2"];
const ZONE = "$TTL 1\n@ SOA ns.invalid. h.invalid. 1 7200 900 1209600 1\n@ NS ns.invalid.\n";
/** Followers get no file for `withheld`. */
const KEYS = ["dhcp", "withheld", "inline", "partner"] as const;
type KeyId = (typeof KEYS)[number];
const makeSecret = (): string => randomBytes(32).toString("base64");
const SECRETS = Object.fromEntries(KEYS.map((id) => [id, makeSecret()])) as Record<KeyId, string>;

function describeConfig(inline: object, transferKey = "dhcp"): string {
  const algorithm = "hmac-sha256";
  const config = {
    pops: { fra: { latitude: 50, longitude: 8 }, lhr: { latitude: 51.5, longitude: 0 } },
    loads: { pushed: { format: "push", load: "n" } },
    pools: {
      www: {
        load: "pushed",
        endpoints: { f: { pop: "fra", v4: FRA }, l: { pop: "lhr", v4: LHR } },
      },
    },
    maps: {
      world: { default: "EU", networks: { users: { prefixes: ["11.1.0.0/16"], location: "fra" } } },
    },
    policies: { www: { pool: "www", preset: "fastest", slowStartSecs: 0, ttlSecs: 1 } },
    keys: {
      dhcp: { algorithm, secretFile: "keys/dhcp.key" },
      withheld: { algorithm, secretFile: "keys/withheld.key" },
      inline: { algorithm, ...inline },
      partner: { fromApi: true },
    },
    signing: { quick: { parentCheckSecs: 1, marginSecs: 0, dnskeyTtlSecs: 1 } },
    zones: {
      "example.org": { file: "zone", dnssec: "quick" },
      "example.com": { file: "zone", steer: { www: "www" } },
      "example.net": {
        file: "zone",
        allowUpdate: KEYS.map((key) => ({ key, prefix: "127.0.0.1/32" })),
        allowTransfer: [{ key: transferKey }],
      },
    },
  };
  return stringify(config, { aliasDuplicateObjects: false });
}

const describeKey = (id: KeyId, secret = SECRETS[id]) =>
  ({
    name: nameFromText(`${id}.`)!,
    algorithm: "hmac-sha256",
    secret: new Uint8Array(Buffer.from(secret, "base64")),
  }) as const;

const sendUpdate = (to: Newcomer["server"] & { from?: string }, id: KeyId, secret?: string) =>
  updatedZone(to, "example.net.", describeKey(id, secret)).update(`${id} 1 A 192.0.2.9`);

const callSocket = ({ state }: Newcomer, method: string, path: string, body?: object) =>
  httpRequest(`http://localhost/api/v1/${path}`, method, join(state, "control.sock"), body);

function holdsText({ folder }: Newcomer, text: string): boolean {
  return globSync(join(folder, "**")).some((file) => {
    // A socket or a temporary file that is gone gives a reason. The server keeps its store open.
    const octets = readRegular(file, undefined, { isOwn: true });
    return typeof octets !== "string" && Buffer.from(octets).includes(text);
  });
}

async function startIssuedCluster(t: TestContext) {
  const ns1 = await createNewcomer(t, "ns1");
  const [ns2, edge] = [await createNewcomer(t, "ns2"), await createNewcomer(t, "edge17")];
  for (const { folder } of [ns1, ns2, edge]) writeBelow(folder, "keys/dhcp.key", SECRETS.dhcp);
  for (const { folder } of [ns1, ns2]) writeBelow(folder, "keys/withheld.key", SECRETS.withheld);
  await ns1.run(`init --cluster ${ns1.options}`);

  const partner = { name: "partner", algorithm: "hmac-sha256", key: SECRETS.partner };
  await callSocket(ns1, "POST", "servers/localhost/tsigkeys", partner);
  const token = (await ns1.run("token add deploy --role operate")).split("\n")[0]!;
  const apply = (...settings: Parameters<typeof describeConfig>) => {
    writeBelow(ns1.folder, "new.yaml", describeConfig(...settings));
    return ns1.call("apply new.yaml --yes --force");
  };
  writeBelow(ns1.folder, "zone", ZONE);
  const applied = await apply({ secret: SECRETS.inline });
  assert.equal(applied.code, 0, applied.out + applied.err);

  const admit = async (server: Newcomer, role: string): Promise<string> => {
    const { token: invitation } = JSON.parse(await ns1.run(`invite ${role} --many --json`));
    await server.run(`join ${ns1.address} ${invitation} ${server.options}`);
    return invitation;
  };
  // The follower joins while there is only one voter, so it stays with that one.
  const invitation = await admit(edge, "follower");
  await admit(ns2, "voter");
  return { ns1, ns2, edge, token, invitation, apply };
}

test("a stolen follower and voter with issued certificates are locked out", { skip }, async (t) => {
  const { ns1, ns2, edge, token, invitation, apply } = await startIssuedCluster(t);
  const untilAnswer = (address: string) =>
    until(`ns1 answers ${address}`, async () => {
      return String(await ask(ns1.server, "www.example.com.", "A", "11.1.0.0/24")) === address;
    });
  const pushLoad = (to: Newcomer, isDraining: boolean) =>
    callSocket(to, "POST", `load?endpoint=www/f&load=1&draining=${isDraining}`);
  const reportLatencies = async () => {
    const latencies = [
      { pop: "fra", ms: 120 },
      { pop: "lhr", ms: 20 },
    ];
    for (let network = 0; network < 200; network += 1)
      await callSocket(edge, "POST", `latencies?client=11.1.${network}.1`, { latencies });
  };
  const acceptsToken = async ({ api }: Newcomer): Promise<boolean> => {
    const headers = { authorization: `Bearer ${token}` };
    return (
      (await (await fetch(`http://${api}/api/v1/caller`, { headers })).json()).role === "operate"
    );
  };

  await t.test(
    "a follower without the UPDATE key forwards updates, and grants no extra access",
    async () => {
      assert.doesNotMatch(await ns1.run("fleet"), /SECRET_FILE/);
      assert.match(await edge.run("status"), /warning SECRET_FILE_ABSENT key withheld/);

      assert.equal(await sendUpdate(edge.server, "withheld", makeSecret()), Rcode.NOTAUTH);
      assert.equal(await sendUpdate(edge.server, "withheld", ""), Rcode.NOTAUTH);
      assert.equal(
        await sendUpdate({ ...edge.server, from: "127.0.0.9" }, "withheld"),
        Rcode.NOTAUTH,
      );
      assert.deepEqual(await ns1.ask("withheld.example.net."), []);
      assert.equal(await sendUpdate(edge.server, "withheld"), Rcode.NOERROR);
      assert.deepEqual(await ns1.ask("withheld.example.net."), ["192.0.2.9"]);

      const needed = await apply({ secret: SECRETS.inline }, "withheld");
      assert.match(needed.out + needed.err, /edge17.*error SECRET_FILE /s);
      assert.equal(needed.code, 1);
      const query = composeQuery({ name: "example.net.", type: "IXFR" });
      for (const secret of ["", SECRETS.withheld]) {
        const key = describeKey("withheld", secret);
        const { octets } = signRequest(query, key, Math.floor(Date.now() / 1000), tsigCrypto);
        assert.equal(
          parse((await exchange(edge.server, octets, PATIENCE_MS))!.octets).rcode,
          Rcode.NOTAUTH,
        );
      }
      assert.equal((await apply({ secret: SECRETS.inline })).code, 0);
    },
  );

  await t.test("the stolen folders contain what the manual lists", () => {
    const listHeld = (server: Newcomer) => KEYS.filter((id) => holdsText(server, SECRETS[id]));
    assert.deepEqual(listHeld(edge), ["dhcp", "inline", "partner"]);
    assert.deepEqual(listHeld(ns2), KEYS);

    const ofVoters = ["identity/ca.key", "identity/signing.secret", "dnssec/example.org/*.pem"];
    const files = globSync(ofVoters.map((path) => join(ns1.state, path)));
    const texts = files.map((file) =>
      readFileSync(file, "latin1").replace(/^.*?(?=-----BEGIN)/s, ""),
    );
    assert.equal(texts.length, ofVoters.length);
    for (const text of texts)
      assert.deepEqual([holdsText(edge, text), holdsText(ns2, text)], [false, true]);
    for (const text of [token, invitation.split(".")[2]!])
      assert.deepEqual([holdsText(edge, text), holdsText(ns2, text)], [false, false]);
  });

  await t.test(
    "1: the stolen servers can neither make changes, receive them, nor rejoin",
    async () => {
      const putRecord = (server: Newcomer, label: string) =>
        callSocket(server, "PUT", `zones/example.net/records/${label}.example.net/A`, {
          ttl: 1,
          data: [FRA],
        });
      const joinWithNewKey = () => {
        const to = { host: "127.0.0.1", port: Number(ns1.address.split(":")[1]) };
        const secret = invitation.split(".")[2]!;
        const question = { name: "edge17", key: derivePublicKey(makeKey()), secret, address: "" };
        return askVoter(
          { ...to, ca: edge.read("state/identity/ca.pem") },
          { kind: "join", ...question },
        );
      };

      await pushLoad(edge, true);
      await untilAnswer(LHR);
      await pushLoad(ns1, false);
      await untilAnswer(FRA);
      await reportLatencies();
      await untilAnswer(LHR);
      assert.equal((await putRecord(ns2, "forged")).status, 200);

      // The removal alone lets the name in again.
      await ns1.run("fleet remove edge17");
      await joinWithNewKey();

      await runBlock(ns1, readBlocks("With issued certificates")[0]!);
      assert.equal((await putRecord(ns2, "again")).status, 503);
      await until("they are gone", async () => !/edge17|ns2/.test((await ns1.call("fleet")).out));

      await assert.rejects(joinWithNewKey(), /was revoked/);
      assert.equal(await sendUpdate(edge.server, "withheld"), Rcode.SERVFAIL);
      assert.equal((await putRecord(ns1, "later")).status, 200);
      for (const server of [ns2, edge])
        assert.deepEqual(await server.ask("later.example.net."), []);
    },
  );

  await t.test(
    "2: the stolen tokens and TSIG secrets work only on the stolen servers",
    async () => {
      const tryKeys = async () => {
        const rcodes: (number | null)[] = [];
        for (const id of ["dhcp", "inline", "partner"] as const)
          rcodes.push(await sendUpdate(ns1.server, id));
        return new Set(rcodes);
      };
      assert.deepEqual(
        [await acceptsToken(ns1), await tryKeys()],
        [true, new Set([Rcode.NOERROR])],
      );

      for (const block of readBlocks("2. Replace secrets")) await runBlock(ns1, block);
      writeBelow(ns1.folder, "keys/inline.key", makeSecret());
      assert.equal((await apply({ secretFile: "keys/inline.key" })).code, 0);

      assert.deepEqual(
        [await acceptsToken(ns1), await tryKeys()],
        [false, new Set([Rcode.NOTAUTH])],
      );
      assert.equal(await acceptsToken(edge), true);
    },
  );

  await t.test("3: the voter's DNSSEC key and signing secret are out of use", async () => {
    const stolenKeys = await ns2.ask("example.org.", "DNSKEY");
    assert.deepEqual(await ns1.ask("example.org.", "DNSKEY"), stolenKeys);
    const secret = readSecret(join(ns2.state, "identity/signing.secret"));
    assert.ok(typeof secret !== "string");
    const countOpenCopies = () =>
      globSync(join(ns1.state, "cluster/keys/*/*")).filter((file) =>
        unseal(secret, "example.org.", file.slice(-16), readFileSync(file)),
      ).length;
    assert.equal(countOpenCopies(), 1);

    const [replace, confirm, roll, dismiss] = readBlocks("3. Replace the DNSSEC keys");
    await runBlock(ns1, replace!);
    const asked = await until("the status asks for a line", async () =>
      /replaces \w{16}/.exec((await ns1.call("status")).out),
    );
    await runBlock(ns1, confirm!.replace(/replaces \w+/, asked[0]));
    await untilPasses("the rollover starts", () => runBlock(ns1, roll!));
    await untilPasses("the follower is dismissed", () => runBlock(ns1, dismiss!));

    await until("the stolen key is withdrawn", async () => {
      await ns1.call("dnssec confirm ds example.org --ttl 1");
      const keys = await ns1.ask("example.org.", "DNSKEY");
      return keys.length === 1 && keys[0] !== stolenKeys[0];
    });
    await until("no copy opens with the stolen secret", () => countOpenCopies() === 0);
  });

  await t.test("4: traffic returns and stays, and the voter's change is listed", async () => {
    await untilAnswer(LHR);
    const [relearn, review] = readBlocks("4. Undo its changes");
    await runBlock(ns1, relearn!);
    await untilAnswer(FRA);

    await pushLoad(edge, true);
    await reportLatencies();
    assert.match(await runBlock(ns1, review!), /forged/);
    assert.deepEqual(await ask(ns1.server, "www.example.com.", "A", "11.1.0.0/24"), [FRA]);
  });
});

async function restartServer(cluster: Cluster, name: string): Promise<void> {
  await cluster.end(name, "SIGTERM");
  cluster.start(name);
  await cluster.until(name, ({ trouble }) => trouble === "");
}

function editConfig(cluster: Cluster, name: string, old: RegExp, text: string): void {
  writeFileSync(
    cluster.config(name),
    readFileSync(cluster.config(name), "utf8").replace(old, text),
  );
}

longTest(
  "a stolen follower and voter with the operator's certificates are locked out",
  { skip },
  async (t) => {
    const world = await createRecordCluster(t, { names: ["ns1", "ns2"] }, ["edge17", "ns3"]);
    const { cluster } = world;
    const ns1 = { folder: cluster.folder("ns1"), restart: () => restartServer(cluster, "ns1") };
    const readPem = (name: string) => readFileSync(join(cluster.folder(name), "cert.pem"), "utf8");
    for (const name of ["ns1", "ns3"]) writeBelow(ns1.folder, `${name}.pem`, readPem(name));
    writeBelow(ns1.folder, "tls/servers.pem", ["ns1", "ns2", "edge17"].map(readPem).join(""));
    editConfig(cluster, "ns1", /\.\.\/servers\.pem/, "tls/servers.pem");
    makeSubscriber(cluster, "edge17", { follow: ["ns1"] });
    for (const name of ["ns1", "ns2", "edge17"]) cluster.start(name);
    await cluster.until("ns1", isWhole);
    await world.apply("ns1", 1);

    const [remove, ...replace] = readBlocks("With your own certificates");
    await runBlock(ns1, remove!);
    await cluster.until("ns1", (fleet) => isWhole(fleet) && fleet.members.length === 1);
    await cluster.end("ns2");
    makeSubscriber(cluster, "ns2", { follow: ["ns1"] });
    cluster.start("ns2");
    await world.put("ns1", "before", FRA);
    await world.serve(["ns2", "edge17"], { before: FRA });

    for (const block of replace) await runBlock(ns1, block);
    await until(
      "ns1 takes a change",
      async () => (await world.put("ns1", "after", FRA)).status === 200,
    );
    for (const name of ["ns2", "edge17"]) {
      await cluster.until(name, ({ trouble }) => /lack the authority/.test(trouble));
      assert.equal(await world.addressAt(name, "after"), "");
    }
  },
);

longTest(
  "a stolen server of a cluster with etcd is locked out",
  { skip: skip || skipEtcd },
  async (t) => {
    const etcd = await startEtcd(t);
    const grant = "role grant-permission azimuth --prefix=true readwrite /azimuth/";
    const users = ["user add root:root", "user add azimuth:stolen", "role add azimuth", grant];
    for (const line of [...users, "user grant-role azimuth azimuth", "auth enable"])
      etcd.ctl(...line.split(" "));

    const world = await createRecordCluster(t, { names: ["ns1", "ns2"], etcd: etcd.url }, []);
    const { cluster } = world;
    for (const name of cluster.names) {
      writeBelow(cluster.folder(name), "keys/etcd-password", "stolen");
      editConfig(
        cluster,
        name,
        /etcd: \{/,
        "etcd: { user: azimuth, passwordFile: keys/etcd-password,",
      );
      cluster.start(name);
    }
    await cluster.until("ns1", ({ trouble, members }) => trouble === "" && members.length === 2);
    await world.apply("ns1", 1);

    const passwordFile = join(cluster.folder("ns2"), "keys/etcd-password");
    const client = createEtcdClient({ ...etcd.config, user: "azimuth", passwordFile });
    t.after(client.close);
    await client.get("/azimuth/state");
    assert.equal((await world.put("ns2", "before", FRA)).status, 200);

    const ns1: Machine = {
      folder: cluster.folder("ns1"),
      env: { ETCDCTL_API: "3", ETCDCTL_ENDPOINTS: etcd.url, ETCDCTL_USER: "root:root" },
      restart: (unit) =>
        unit === "etcd" ? etcd.kill().then(() => etcd.start()) : restartServer(cluster, "ns1"),
    };
    for (const block of readBlocks("With etcd")) await runBlock(ns1, block);

    await assert.rejects(client.get("/azimuth/state"), /refuses user azimuth/);
    assert.equal((await world.put("ns2", "forged", FRA)).status, 503);
    assert.equal((await world.put("ns1", "after", FRA)).status, 200);
    assert.equal(await world.addressAt("ns2", "after"), "");
  },
);
