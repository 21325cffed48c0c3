// SPDX-License-Identifier: Apache-2.0
/**
 * Selects the server for a command. It is on another machine if an option or the environment names
 * one.
 *
 * Options override the environment: `--socket` and `--config` mean a server on this machine,
 * even if AZIMUTH_SERVER is set. A token is sent only over TLS or within this machine.
 */

import { resolve } from "node:path";
import { type Distrust } from "../../state/config/bounds.ts";
import { isLoopbackHost, type RemoteServer } from "./client.ts";
import type { Terminal } from "./terminal.ts";

export interface RemoteOptions {
  readonly server?: string;
  readonly tokenFile?: string;
  readonly ca?: string;
  readonly socket?: string;
  readonly config?: string;
}

/** The server that the options name, with absolute paths; "" for none. */
export interface RemoteTarget {
  readonly url: string;
  readonly tokenFile: string;
  readonly ca: string;
}

/** Reads the files of a target; a string is the error. */
export type OpenRemote = (target: RemoteTarget) => Promise<RemoteServer | string>;

/** Null for a server on this machine. */
export function chooseRemote(
  { environment, folder }: Pick<Terminal, "environment" | "folder">,
  options: RemoteOptions,
): RemoteTarget | { readonly misuse: string } | null {
  const { server, socket, config } = options;
  const isLocal = socket !== undefined || config !== undefined;
  if (server !== undefined && isLocal) {
    const other = socket === undefined ? "--config" : "--socket";
    return { misuse: `--server names a server on another machine, so ${other} is not allowed` };
  }

  const readVariable = (name: string): string | undefined => environment[name] || undefined;
  const url = server ?? (isLocal ? undefined : readVariable("AZIMUTH_SERVER"));
  if (url === undefined) {
    const strayOption = options.tokenFile !== undefined ? "--token-file" : "--ca";
    const hasStrayOption = options.tokenFile !== undefined || options.ca !== undefined;
    return hasStrayOption ? { misuse: `${strayOption} needs --server` } : null;
  }

  const urlFault = findUrlFault(url);
  if (urlFault !== null) return { misuse: `${JSON.stringify(url)} is not a server: ${urlFault}` };

  const ca = options.ca ?? readVariable("AZIMUTH_CA");
  return {
    url,
    tokenFile: findTokenFile({ environment, folder }, options),
    ca: ca === undefined ? "" : resolve(folder, ca),
  };
}

/**
 * Decides whether configuration files must be treated as untrusted. A command with AZIMUTH_SERVER
 * set may run in CI. There a pull request can make its files look like those of a single server,
 * but cannot change the environment.
 */
export function findDistrust(
  terminal: Pick<Terminal, "environment" | "folder">,
): Distrust | undefined {
  if (!terminal.environment["AZIMUTH_SERVER"]) return undefined;
  return { isCheckout: false, tokenFile: findTokenFile(terminal, {}) };
}

/** The absolute path of the command's token; "" for none. */
export function findTokenFile(
  { environment, folder }: Pick<Terminal, "environment" | "folder">,
  options: RemoteOptions,
): string {
  const file = options.tokenFile ?? (environment["AZIMUTH_TOKEN_FILE"] || undefined);
  return file === undefined ? "" : resolve(folder, file);
}

function findUrlFault(text: string): string | null {
  const formatAdvice = "write it as https://ns1.example.org:8443";
  if (!URL.canParse(text)) return formatAdvice;
  const { protocol, hostname, username, password, search, hash } = new URL(text);
  if (username + password + search + hash !== "") return formatAdvice;
  if (protocol === "https:") return null;
  if (protocol !== "http:") return formatAdvice;
  return isLoopbackHost(hostname) ? null : "a token must not be sent without TLS, so use https://";
}
