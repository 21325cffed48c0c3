// SPDX-License-Identifier: Apache-2.0
/** The lookups of files, URLs, Kubernetes and Consul. Paths are absolute, and "" means "not given". */

interface Common {
  /** Names of the labels that targets are to carry. */
  readonly labels: readonly string[];
  /** From one look to the next; for a source that waits for changes, the length of one request. */
  readonly intervalMs: number;
}

/** How a server is asked over HTTP. */
export interface HttpSettings {
  readonly url: string;
  readonly tokenFile: string;
  readonly ca: string;
  readonly certificate: string;
  readonly keyFile: string;
  readonly timeoutMs: number;
}

/** Files in the format of Prometheus's `file_sd_configs`. */
export interface FileLookup extends Common {
  readonly kind: "file";
  /** The last part of each may be a glob. */
  readonly paths: readonly string[];
}

/** A URL in the format of Prometheus's `http_sd_configs`. */
export interface UrlLookup extends Common, HttpSettings {
  readonly kind: "url";
  /** The word before the token in `Authorization`. */
  readonly tokenScheme: string;
}

export interface KubernetesLookup extends Common {
  readonly kind: "kubernetes";
  /** Not given: the service account of the Pod. */
  readonly kubeconfig: string;
  readonly context: string;
  /** Of this server. A kubeconfig in it may not run a program. */
  readonly stateFolder: string;
  readonly role: "endpoints" | "nodes" | "loadBalancers" | "ingress" | "gateway";
  /** Of the Ingress or Gateway, with `namespace/` before it if that is another one. */
  readonly name?: string;
  /** `*`: all. Not given: that of the context or the service account. */
  readonly namespace: string;
  readonly service: string;
  readonly selector: string;
  /** The name of a port of the Service. */
  readonly port: string;
  readonly timeoutMs: number;
}

export interface ConsulLookup extends Common, HttpSettings {
  readonly kind: "consul";
  readonly service: string;
  readonly tags: readonly string[];
  readonly filter: string;
  readonly datacenter: string;
  readonly namespace: string;
  readonly partition: string;
  /** Such as `wan`. */
  readonly taggedAddress: string;
  readonly onlyPassing: boolean;
  /** 0: only the leader of Consul is asked. */
  readonly staleMaxMs: number;
}

export interface SrvLookup {
  readonly kind: "srv";
  /** Absolute, in lower case. */
  readonly name: string;
  /** For each label of a target's name, as in `*-{pop}`; empty: names give no labels. */
  readonly pattern: readonly string[];
  readonly labels: readonly string[];
}

export type Listing = SrvLookup | FileLookup | UrlLookup | KubernetesLookup | ConsulLookup;
