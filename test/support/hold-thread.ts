// SPDX-License-Identifier: Apache-2.0
/** Keeps a thread of a server in this process in a loop, as endless work would. */
import { existsSync, rmSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { PATIENCE_MS, type Site, until } from "./daemon.ts";

/** Resolves when the thread is in the loop. The function that it gives ends the loop. */
export async function holdThread(site: Site, name: string): Promise<() => void> {
  const flag = site.path(`${name}.held`);
  const expression = `{
    const fs = process.getBuiltinModule("fs");
    fs.writeFileSync(${JSON.stringify(flag)}, "");
    const end = Date.now() + ${PATIENCE_MS};
    while (fs.existsSync(${JSON.stringify(flag)}) && Date.now() < end);
  }`;
  const message = JSON.stringify({ id: 1, method: "Runtime.evaluate", params: { expression } });
  const session = new Session();
  session.connect();
  session.on("NodeWorker.attachedToWorker", ({ params: { sessionId, workerInfo } }) => {
    if (!workerInfo.title.endsWith(name)) return;
    void session.post("NodeWorker.sendMessageToWorker", { sessionId, message });
  });
  await session.post("NodeWorker.enable", { waitForDebuggerOnStart: false });
  await until(`${name} is held`, () => existsSync(flag));
  return () => {
    rmSync(flag);
    session.disconnect();
  };
}
