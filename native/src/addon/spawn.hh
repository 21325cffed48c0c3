// SPDX-License-Identifier: Apache-2.0
//
// Starts a program without a copy of this process.
//
// Node forks: the system then copies the page tables of a server with all its table memory, and each
// thread that writes to a page copies that page. Threads that answer stood still for a tenth of a second.
#pragma once
#include <sys/types.h>

#include <span>

namespace azimuth {

struct Started {
  int error = 0;   // An errno, or 0.
  pid_t pid = -1;  // The first of a group of its own.
  int link = -1;   // This end of a socket whose other end is descriptor 3 there.
};

// `arguments` and `environment` end with a null. The new program has `descriptors` from 4 on.
Started start_program(char* const* arguments, char* const* environment,
                      std::span<const int> descriptors);

}  // namespace azimuth
