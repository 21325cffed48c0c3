// SPDX-License-Identifier: Apache-2.0
#include "src/addon/spawn.hh"

#include <fcntl.h>
#include <spawn.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <vector>

namespace azimuth {

namespace {

// Duplicates descriptors to numbers above all those that the child gets, so that dup2 overwrites
// none before it is passed on.
std::vector<int> duplicate_above_targets(std::span<const int> descriptors) {
  const int above = static_cast<int>(descriptors.size());
  std::vector<int> copies;
  for (const int descriptor : descriptors) {
    copies.push_back(fcntl(descriptor, F_DUPFD_CLOEXEC, above));
  }
  return copies;
}

}  // namespace

Started start_program(char* const* arguments, char* const* environment,
                      std::span<const int> descriptors) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return {.error = errno};

  // Node.js marks stdin, stdout and stderr close-on-exec, so they must be passed explicitly.
  std::vector<int> inherited = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO, ends[1]};
  inherited.insert(inherited.end(), descriptors.begin(), descriptors.end());
  const std::vector<int> copies = duplicate_above_targets(inherited);

  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  posix_spawn_file_actions_init(&actions);
  posix_spawnattr_init(&attributes);
  // A new process group, not a new session: the scheduler would make a session a group of its own,
  // with as much processor time as this whole process.
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
  posix_spawnattr_setpgroup(&attributes, 0);
  for (size_t i = 0; i < copies.size(); i += 1) {
    posix_spawn_file_actions_adddup2(&actions, copies[i], static_cast<int>(i));
  }

  Started started = {.link = ends[0]};
  started.error =
      posix_spawn(&started.pid, arguments[0], &actions, &attributes, arguments, environment);

  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  for (const int copy : copies) {
    if (copy >= 0) close(copy);
  }
  close(ends[1]);
  if (started.error != 0) close(ends[0]);
  return started;
}

}  // namespace azimuth
