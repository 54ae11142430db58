#pragma once

// Makes each step write four bytes to a blocking socket, and wait for one. -1 ends that.
void powercut_report_to(int socket);
