// SPDX-License-Identifier: Apache-2.0
/** One nginx that answers the probes of all machines. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../test/support/ports.ts";

export interface Machines {
  readonly port: number;
  /** From now on the machines of this POP answer with 503. */
  failPop(pop: string): void;
  /** When a machine has sent those answers. UNIX time in milliseconds. */
  listFailures(address: string): readonly number[];
  stop(): Promise<void>;
}

export async function startMachines(folder: string): Promise<Machines> {
  const port = await freePort();
  const config = join(folder, "nginx.conf");
  writeFileSync(
    config,
    `daemon off; master_process off; pid nginx.pid;
events { worker_connections 8192; }
http {
  map $status$uri $failed { default 0; 503/load 0; ~^503 1; }
  log_format times '$server_addr $msec';
  access_log ${folder}/failures times if=$failed;
  map $server_addr $pop { ~^127[.]1[.]([0-9]+) $1; }
  map $pop $load { default 30; 1 95; }
  server {
    listen ${port} backlog=4096;
    if (-f ${folder}/down-$pop) { return 503; }
    location / { return 200; }
    location /load { return 200 '{"load":$load}'; }
  }
}
`,
  );

  const nginx = spawn("nginx", ["-p", folder, "-c", config, "-e", "stderr"], { stdio: "inherit" });
  const ended = once(nginx, "exit");
  const kill = (): void => void nginx.kill();
  process.on("exit", kill);
  return {
    port,
    failPop: (pop) => writeFileSync(join(folder, `down-${pop}`), ""),
    listFailures: (address) =>
      readFileSync(join(folder, "failures"), "utf8")
        .split("\n")
        .filter((line) => line.startsWith(`${address} `))
        .map((line) => 1000 * Number(line.split(" ")[1])),
    async stop() {
      process.off("exit", kill);
      kill();
      await ended;
    },
  };
}
