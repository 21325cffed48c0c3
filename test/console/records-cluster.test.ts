// SPDX-License-Identifier: Apache-2.0
/** Records in the consoles of a cluster: on a follower, and while a server is dead. */
import assert from "node:assert/strict";
import { openConsole, sees, skipBrowser } from "../support/browser.ts";
import { makeSubscriber } from "../support/cluster/follow.ts";
import { createRecordCluster } from "../support/cluster/record-cluster.ts";
import { until } from "../support/daemon.ts";
import { longTest } from "../support/long.ts";
import { freePort } from "../support/ports.ts";

longTest(
  "a follower's console is read-only, and a change reports a dead server",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const ports = { one: await freePort(), edge: await freePort() };
    const names = ["one", "two", "three"];
    const api = (name: string) => (name in ports ? `127.0.0.1:${ports[name]}` : "off");
    const world = await createRecordCluster(t, { names, api }, ["edge"]);
    const { cluster, site, addressAt } = world;
    makeSubscriber(cluster, "edge", { follow: ["one", "two"] });
    for (const name of [...names, "edge"]) cluster.start(name);
    await cluster.until("one", ({ trouble }) => !trouble);
    await world.apply("one", 1, "app A 192.0.2.1");
    await world.serve(["edge"], { app: "192.0.2.1" });
    const page = await openConsole(site, `http://${api("edge")}/#/zones/example.org`);
    const button = (name: string) => page.getByRole("button", { name, exact: true });
    await sees(
      page.getByRole("region", { name: "Records" }),
      /only follows the cluster.*192\.0\.2\.1/s,
    );
    assert.equal(await button("Edit app A").count(), 0);
    await page.goto(`http://${api("one")}/#/zones/example.org`);
    await button("Edit app A").click();
    await page.getByLabel("IPv4 address").fill("192.0.2.2");
    assert.equal((await world.put("two", "app", "192.0.2.3")).status, 200);
    await button("Save").click();
    await sees(page.getByRole("dialog"), /Theirs.*192\.0\.2\.3/s);

    await cluster.end("three");
    await cluster.until("one", ({ leader }) => ["one", "two"].includes(leader));
    await button("Overwrite theirs").click();
    const messages = page.getByRole("log", { name: "Messages" });
    await sees(
      messages,
      /Changed app\.example\.org A\. three is unreachable; it gets the change when it returns\./,
    );
    assert.deepEqual(
      [await addressAt("one", "app"), await addressAt("edge", "app")],
      ["192.0.2.2", "192.0.2.2"],
    );
    await button("Undo").click();
    await sees(messages, /Undone: .* three is unreachable; it gets the change when it returns\./);
    assert.equal(await addressAt("two", "app"), "192.0.2.3");
  },
);

longTest(
  "a change that one server cannot serve is reported and can be undone",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const address = `127.0.0.1:${await freePort()}`;
    const names = ["one", "two"];
    const api = (name: string) => (name === "one" ? address : "off");
    const more = (name: string) => (name === "two" ? ["limits: { tableMiB: 16 }"] : []);
    const world = await createRecordCluster(t, { names, api, more }, []);
    const { cluster, site, addressAt } = world;
    for (const name of names) cluster.start(name);
    await cluster.until("one", ({ trouble }) => !trouble);
    await world.apply("one", 1, "app A 192.0.2.1");
    const data = Array.from({ length: 200 }, (_, i) => `"${String(i).padEnd(250, "x")}"`);
    let count = 0;
    await until("the table of two is full", async () => {
      const changes = Array.from({ length: 16 }, () => {
        return { name: `z${count++}.example.org`, type: "TXT", ttl: 60, data };
      });
      const url = `http://${address}/api/v1/zones/example.org/records`;
      const headers = { "content-type": "application/json" };
      const reply = await fetch(url, {
        method: "POST",
        headers,
        body: JSON.stringify({ changes }),
      });
      const text = await reply.text();
      assert.ok(reply.ok || text.includes("was saved"), text);
      return !reply.ok;
    });
    const page = await openConsole(site, `http://${address}/#/zones/example.org?type=A`);
    const button = (name: string) => page.getByRole("button", { name, exact: true });
    const messages = page.getByRole("log", { name: "Messages" });
    let last = 1;
    // A server that is slow to report counts as absent.
    await until("two has refused a change", async () => {
      last += 1;
      await button("Edit app A").click();
      await page.getByLabel("IPv4 address").fill(`192.0.2.${last}`);
      await button("Save").click();
      await sees(messages, /Changed app\S+ A\. .* two/);
      if (/The change was saved, but is not served yet/.test(await messages.textContent()))
        return true;
      await button("Dismiss").click();
      return false;
    });
    assert.deepEqual(
      [await addressAt("one", "app"), await addressAt("two", "app")],
      [`192.0.2.${last}`, "192.0.2.1"],
    );
    await button("Undo").click();
    await sees(messages, /Undone: .* two/);
    assert.equal(await addressAt("one", "app"), `192.0.2.${last - 1}`);
  },
);
