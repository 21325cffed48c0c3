// SPDX-License-Identifier: Apache-2.0
/** Starts what one round measures: gdnsd, one Azimuth, or a voter with a follower. */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeSubscriber } from "../../test/support/cluster/follow.ts";
import { changeFiles, createCluster } from "../../test/support/cluster.ts";
import { freePort } from "../../test/support/ports.ts";
import { APEX } from "../changes/writers.ts";
import { cpuMsOf, rssMiBOf } from "../support/kit.ts";
import { openAsker, type Server, startAzimuth, startProcess } from "../support/server.ts";
import { type Site, writeAzimuthSite, writeGdnsdSite } from "./site.ts";

export const NAME = `n0.${APEX}`;
export const WAIT_MS = 180_000;

export interface Setup extends Site {
  readonly hasFollower: boolean;
  readonly nodeFlags: readonly string[];
}

/** `program`: the launcher of Azimuth, or null for gdnsd. The state folder is `state` in `folder`. */
export async function startServer(
  program: string | null,
  setup: Setup,
  folder: string,
): Promise<Server> {
  if (program === null) {
    const port = await freePort();
    return startProcess(port, NAME, writeGdnsdSite(setup, folder, port), undefined, WAIT_MS);
  }
  if (setup.hasFollower) return startWithFollower(program, setup, folder);

  const resources = writeAzimuthSite(setup, folder);
  const { nodeFlags } = setup;
  return startAzimuth({
    folder,
    program,
    resources,
    probe: NAME,
    nodeFlags,
    waitMs: WAIT_MS,
    logLevel: "error",
  });
}

/** The port is that of the follower. Process and state folder are those of the voter. */
async function startWithFollower(program: string, setup: Setup, folder: string): Promise<Server> {
  const texts = {
    "azimuth.yaml": writeAzimuthSite(setup, folder),
    zone: readFileSync(join(folder, "zone")),
  };
  const secretFile = join(folder, "secret");
  writeFileSync(secretFile, randomBytes(32).toString("hex"), { mode: 0o600 });
  const cluster = await createCluster(
    {
      folder: join(folder, "servers"),
      names: ["voter"],
      program,
      state: (name) => (name === "voter" ? join(folder, "state") : undefined),
      more: (name) => (name === "voter" ? [`signing: { secretFile: ${secretFile} }`] : []),
      inside: (_, command) => command.toSpliced(1, 0, ...setup.nodeFlags),
      logLevel: "error",
    },
    ["follower"],
  );
  makeSubscriber(cluster, "follower", { follow: ["voter"] });

  const names = ["follower", "voter"];
  const kill = (): void => {
    for (const name of names) cluster.signal(name, "SIGKILL");
  };
  const stop = async (): Promise<void> => {
    for (const name of names) await cluster.end(name, "SIGTERM");
    process.off("exit", kill);
  };
  process.on("exit", kill);

  const [port, startedAt] = [cluster.port("follower"), performance.now()];
  const asker = await openAsker(port);
  try {
    for (const name of names) cluster.start(name);
    await cluster.until("voter", ({ trouble }) => trouble === "");
    await changeFiles(cluster, "voter", 0, texts);
    while ((await asker.ask(NAME, 20)) === null) {
      if (performance.now() > startedAt + WAIT_MS) throw new Error("the follower gives no answer");
    }
  } catch (error) {
    await stop();
    throw error;
  } finally {
    asker.close();
  }

  const [pid, firstAnswerMs] = [cluster.pid("voter"), performance.now() - startedAt];
  return { port, pid, firstAnswerMs, cpuMs: () => cpuMsOf(pid), rssMiB: () => rssMiBOf(pid), stop };
}
