//go:build !kubernetes

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// runUpstream replaces this process with the program of that name in the
// directory "prebuilt" next to this binary. The process ID stays the same.
func runUpstream(name string) {
	path, err := os.Executable()
	if err == nil {
		path = filepath.Join(filepath.Dir(path), "prebuilt", filepath.Base(name))
		err = syscall.Exec(path, os.Args, os.Environ())
	}
	fmt.Fprintf(os.Stderr, "localkube: cannot run %q (%s): %v\n", name, path, err)
	os.Exit(2)
}
