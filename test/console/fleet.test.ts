// SPDX-License-Identifier: Apache-2.0
/** The console of one server shows the traffic and the troubles of its whole cluster. */
import { appendFileSync } from "node:fs";
import { assertSoundEverywhere, openConsole, sees, skipBrowser } from "../support/browser.ts";
import { httpRequest } from "../support/daemon.ts";
import { keepAsking } from "../support/keep-asking.ts";
import { longTest } from "../support/long.ts";
import { filesOf, startCluster } from "./cluster.ts";

longTest(
  "an idle server shows the queries of the others, and names one that has stopped",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const cluster = await startCluster(t);
    await cluster.apply(filesOf(1, 25), "first configuration");
    await cluster.untilMail("192.0.2.25");
    for (const name of ["ns3", "edge1"]) keepAsking(t, cluster.port(name), "www.example.org");
    const page = await openConsole({ atEnd: (end) => t.after(end) }, `${cluster.url("ns1")}/`);
    const troubles = page.getByRole("region", { name: "Troubles" });
    const figures = page.getByRole("list", { name: "Key figures" });
    await sees(troubles, /data from all 4 servers/);
    await sees(figures, /Queries per second\s+[1-9]/);
    await sees(page, /Steered answers by POP.*The sum of all 4 servers/s);
    await sees(page.getByRole("list", { name: "Names" }), /www\.example\.org/);
    await assertSoundEverywhere(page);

    appendFileSync(cluster.config("edge1"), "  nonsense: true\n");
    await httpRequest(`${cluster.url("edge1")}/api/v1/reload`, "POST");
    await cluster.end("ns3");
    const missing = /Not counted: ns3 \(it cannot be reached\)\./;
    await sees(troubles, missing);
    await sees(troubles, /The configuration was refused.*nonsense.*reported by edge1/s);
    await sees(figures, /only 3 of 4 servers/);
    await sees(page, /The sum of 3 of 4 servers/);
    await assertSoundEverywhere(page);

    await page.goto(`${cluster.url("ns1")}/#/steering/pops/fra`);
    await page.getByRole("button", { name: "Drain POP fra" }).first().click();
    await sees(page.getByRole("dialog"), /Queries are those that 3 of 4 servers answered/);
    await sees(page.getByRole("dialog"), missing);
    await assertSoundEverywhere(page);
  },
);
