// SPDX-License-Identifier: Apache-2.0
/** Join tokens one by one, and what the audit log says of local commands and members. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { askVoter } from "../../../src/cluster/identity/caller.ts";
import { derivePublicKey, makeKey } from "../../../src/cluster/identity/certificates.ts";
import { createNewcomer } from "../../support/cluster/newcomers.ts";
import { httpRequest, untilPasses } from "../../support/daemon.ts";

test("invitations are listed, revoked singly and used once, and the audit log names the user", async (t) => {
  const [voter, edge] = [await createNewcomer(t, "ns1"), await createNewcomer(t, "edge")];
  await voter.run(`init --cluster ${voter.options}`);
  const user = process.env["SUDO_USER"] ?? userInfo().username;
  const runJson = async (line: string) => JSON.parse(await voter.run(`${line} --json`));
  const callApi = (path: string, method = "GET") =>
    httpRequest(`http://localhost/api/v1/${path}`, method, join(voter.state, "control.sock"));
  const readAudit = async (operation: string) =>
    (await callApi("audit?limit=100")).body
      .filter((entry) => entry.operation === operation)
      .map(({ who, parameters, status }) => ({ who, status, ...parameters }));
  const hasAudit = (operation: string, wanted: object[]) =>
    untilPasses(`the audit log has ${operation}`, async () =>
      assert.deepEqual(await readAudit(operation), wanted),
    );
  const port = Number(voter.address.split(":")[1]);
  const to = { host: "127.0.0.1", port, ca: voter.read("state/identity/ca.pem") };
  const askToJoin = (name: string, token: string, key = derivePublicKey(makeKey())) => {
    const secret = token.split(".")[2]!;
    return askVoter(to, { kind: "join", name, key, secret, address: "" });
  };

  await t.test("a server of another version cannot join", () =>
    assert.rejects(askVoter(to, { kind: "proof", invitation: "" }), /runs another version/),
  );

  await t.test("by default a token admits one server, which may repeat its join", async () => {
    const { id, token } = await runJson("invite follower");
    const line = `join ${voter.address} ${token} ${edge.options} --start no`;
    await edge.run(line);
    await edge.run(line);

    for (const name of ["other", "edge"])
      await assert.rejects(askToJoin(name, token), /for one server, and edge has used it/);
    const publicKey = derivePublicKey(edge.read("state/identity/server.key"));
    await assert.rejects(askToJoin("edge", token, publicKey), /edge has used it/);
    assert.doesNotMatch(await voter.run("invite --list"), new RegExp(id));

    const joined = { who: `invitation ${id}`, status: 200, role: "follower", invitedBy: user };
    await hasAudit("joinCluster", [
      { ...joined, server: "edge" },
      { ...joined, server: "edge" },
      { ...joined, server: "other", status: 403 },
    ]);
  });

  await t.test(
    "only one of several servers that use a token concurrently is admitted",
    async () => {
      const { token } = await runJson("invite follower --once");
      const results = await Promise.allSettled(
        ["a", "b", "c"].map((name) => askToJoin(name, token)),
      );
      assert.equal(results.filter(({ status }) => status === "fulfilled").length, 1);
    },
  );

  await t.test("one token is revoked by its id or by itself, and the others stay", async () => {
    const [first, second] = [
      await runJson("invite follower"),
      await runJson("invite follower --many"),
    ];
    await askToJoin("kept", second.token);
    const row = new RegExp(`^${second.id} +follower .* UTC +any number +${user} +kept$`, "m");
    assert.match(await voter.run("invite --list"), row);

    assert.equal(await voter.run(`invite --revoke ${first.id}`), "Join tokens revoked: 1.");
    await assert.rejects(askToJoin("late", first.token), /was revoked/);
    await askToJoin("late", second.token);
    await voter.run(`invite --revoke ${second.token}`);
    await voter.refuses(`invite --revoke ${first.id}`, /there is no join token/);
    await voter.refuses(`invite --revoke ${second.token.slice(0, -1)}`, /needs a whole join token/);
    assert.deepEqual(
      (await runJson("invite --list")).map(({ role }) => role),
      ["voter"],
    );

    await hasAudit("revokeInvitation", [
      { who: user, status: 200, invitation: first.id },
      { who: user, status: 200, invitation: second.id },
      { who: user, status: 422, invitation: first.id },
    ]);
    const made = (await readAudit("createInvitation")).at(-1);
    assert.deepEqual([made.who, made.role, made.invitation], [user, "follower", second.id]);
    assert.ok(!voter.read("state/audit.jsonl").includes(second.token.slice(-32, -1)));
  });

  await t.test("--revoke followed by a role still revokes all tokens", async () => {
    assert.equal(await voter.run("invite --revoke follower"), "Join tokens revoked: 1.");
    await hasAudit("revokeInvitations", [{ who: user, status: 200 }]);
  });

  await t.test("local commands name their user, and a request by API has one entry", async () => {
    await voter.run("zone add example.org --nameservers ns.invalid");
    await voter.run("record set example.org a A 192.0.2.1");
    const changes = (await callApi("changes")).body;
    assert.deepEqual(
      changes.map(({ by }) => by),
      [`local user ${user}`, `local user ${user}`],
    );

    const pops = "pops: { fra: { latitude: 50, longitude: 8 } }";
    writeFileSync(join(voter.folder, "new.yaml"), `zones: {}\n${pops}\n`);
    await voter.run("apply new.yaml --yes --reason first-pop");
    assert.equal((await callApi("fleet/late?author=ada", "DELETE")).status, 200);
    await voter.run("fleet remove kept");

    await hasAudit("removeServer", [
      { who: "ada", status: 200, server: "late" },
      { who: user, status: 200, server: "kept" },
    ]);
    const applied = (await readAudit("createRevision")).at(-1);
    assert.deepEqual(applied, { who: user, status: 200, reason: "first-pop", revision: "2" });
  });

  await t.test("commands that work without the server are recorded too", async () => {
    await voter.run("backup ../backup.tar");
    await voter.kill();
    await voter.run("restore ../backup.tar --force");
    await voter.run(`move ${voter.address.replace(".1:", ".2:")}`);

    const entries = voter
      .read("state/audit.jsonl")
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    assert.deepEqual(
      entries.slice(-2).map(({ who, operation }) => [who, operation]),
      [
        [user, "restoreBackup"],
        [user, "moveServer"],
      ],
    );
  });
});
