/* Preprocessed by build.rs. The NSS services "files" and "dns" are built in since 2.34. */
#include <features.h>

#if !__GLIBC_PREREQ(2, 34)
#error "A static binary built with this glibc would load NSS modules from the MySQL image and could crash. Build with glibc 2.34 or later (Debian 12, Ubuntu 22.04, RHEL 9)."
#endif
