// SPDX-License-Identifier: Apache-2.0
/** Sessions on a voter and its follower. */
import assert from "node:assert/strict";
import { skipTls } from "../../support/certificates.ts";
import { makeSubscriber } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { createSite, until } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import {
  CLIENT_ID,
  CLIENT_SECRET,
  createProvider,
  signInWithoutBrowser,
} from "../../support/peers/oidc.ts";
import { freePort } from "../../support/ports.ts";

longTest(
  "a session belongs to one server, and is ended from any voter",
  {
    skip: skipTls,
  },
  async (t) => {
    const ports: Record<string, number> = { ns1: await freePort(), edge: await freePort() };
    const api = (name: string) => `127.0.0.1:${ports[name]}`;
    const url = (name: string) => `http://${api(name)}/`;

    const site = createSite(t, {});
    site.write("secret", CLIENT_SECRET);
    const users = { alice: ["ops"], bob: ["ops"] };
    const provider = await createProvider(site, { consoleUrls: [url("ns1"), url("edge")], users });
    await provider.start();

    const client = {
      issuer: provider.issuer,
      clientId: CLIENT_ID,
      secretFile: site.path("secret"),
    };
    const oidc = { ...client, groups: { ops: "admin" } };
    const more = (name: string) => [
      `apiAccess: ${JSON.stringify({ loopbackRole: "none", publicUrl: url(name), oidc })}`,
    ];
    const world = await createRecordCluster(t, { names: ["ns1"], api, more }, ["edge"]);
    const { cluster, verb } = world;
    makeSubscriber(cluster, "edge", { follow: ["ns1"] });
    for (const name of ["ns1", "edge"]) cluster.start(name);
    await cluster.until("ns1", ({ trouble }) => trouble === "");
    await world.apply("ns1", 1, "a A 192.0.2.7");
    await world.serve(["ns1", "edge"], { a: "192.0.2.7" });

    const signIn = async (name: string, user: string) => {
      const headers = await signInWithoutBrowser(url(name), user);
      const get = (path: string, at = name) => fetch(`${url(at)}api/v1/${path}`, { headers });
      return { get, status: async () => (await get("caller")).status };
    };
    const [onVoter, onFollower] = [await signIn("ns1", "alice"), await signIn("edge", "alice")];
    const ofBob = await signIn("edge", "bob");

    await t.test(
      "a session is valid on the server where it began, and sees the whole cluster",
      async () => {
        assert.deepEqual([await onVoter.status(), await onFollower.status()], [200, 200]);
        assert.equal((await onVoter.get("caller", "edge")).status, 401);
        await until("the survey counts both", async () => {
          const { coverage } = await (await onFollower.get("troubles?scope=cluster")).json();
          return coverage.counted === 2;
        });
      },
    );

    await t.test(
      "a voter ends a user's sessions on the follower too, and no later ones",
      async () => {
        const end = (user: string) => verb("ns1", "session", "end", user);
        // A busy machine may make the follower late; the command then exits with 1.
        await until("all have the order", async () => (await end("alice@example.org")).code === 0);
        assert.deepEqual([await onVoter.status(), await onFollower.status()], [401, 401]);
        assert.equal(await ofBob.status(), 200);

        const again = await signIn("edge", "alice");
        await until("all have the order", async () => (await end("carol@example.org")).code === 0);
        assert.equal(await again.status(), 200);
      },
    );

    await t.test(
      "the reply counts the sessions of all servers, or says that there are none",
      async () => {
        const end = async () => (await verb("ns1", "session", "end", "ALICE")).out;
        await signIn("ns1", "alice");
        assert.match(await end(), /^Ended 2 sessions of ALICE on all 2 servers\./);
        assert.match(
          await end(),
          /^No session was ended: asked all 2 servers, and found none of ALICE\./,
        );
      },
    );

    await t.test("a disconnected follower ends the sessions when it reconnects", async () => {
      const missed = await signIn("edge", "alice");
      cluster.signal("edge", "SIGSTOP");
      const { code, out } = await verb("ns1", "session", "end", "alice");
      cluster.signal("edge", "SIGCONT");
      assert.match(out, /edge may still have sessions of this user.*Not counted: edge/s);
      assert.equal(code, 1);
      await until("the session has ended", async () => (await missed.status()) === 401);
    });

    await t.test("a follower ends only its own sessions, and reports that", async () => {
      const { code, err } = await verb("edge", "session", "end", "bob@example.org");
      assert.match(err, /have ended on this server, but not on the others/);
      assert.deepEqual([code, await ofBob.status()], [1, 401]);
    });

    await t.test("signing in needs no voter, and a restart ends a session", async () => {
      const before = await signIn("ns1", "bob");
      await cluster.end("ns1");
      assert.equal(await (await signIn("edge", "bob")).status(), 200);

      cluster.start("ns1");
      assert.equal(await until("it answers", before.status), 401);
    });
  },
);
