// SPDX-License-Identifier: Apache-2.0
/**
 * The composition root: gives the command line its access to the rest of the program. Each action
 * imports what it needs, so that a command does not load the server.
 */
import { resolve } from "node:path";
import { version } from "../../base/system/version.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import type { Actions } from "../../runtime/terminal/actions.ts";
import { readPlainStateFolder } from "../../state/config/node/plain-section.ts";
import { runProgram } from "../cli/program.ts";

export { runProgram };

/** Runs any command, and returns its exit code. */
export function runCommand(args: readonly string[]): Promise<number> {
  return runProgram(createActions(), args);
}

export function createActions(): Actions {
  return {
    version,
    program: { script: resolve(process.argv[1] ?? ""), node: process.execPath },

    serve: async (config) => (await import("./launch.ts")).launch(config),
    migrateRestored: async (config, stateFolder) => {
      const { closeStateFiles } = await import("../../state/files/private-state.ts");
      const openFiles = closeStateFiles(stateFolder);
      const { migrateRestored } = await import("../../migrations/migrate.ts");
      return [...openFiles, ...(await migrateRestored(config, stateFolder))];
    },
    apiAddress: async (config) => {
      const { salvageNode } = await import("../../state/config/salvage.ts");
      const { isLoopback } = await import("../../state/config/listen.ts");
      const { api = null } = salvageNode(config) ?? {};
      // On other addresses the API needs TLS and a token, for which there is --server.
      return api === null || !isLoopback(api) ? null : { host: api.address, port: api.port };
    },
    openRemote: async (target) => (await import("./remote.ts")).openRemote(target),
    controlSocket: async (config) => {
      const folder =
        readPlainStateFolder(config) ??
        (await import("../../state/config/node/written.ts")).readStateFolder(config);
      return folder === null ? null : resolve(folder, CONTROL_SOCKET_NAME);
    },
  };
}
