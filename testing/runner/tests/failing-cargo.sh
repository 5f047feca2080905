#!/bin/sh
# A Cargo whose tests fail.
echo "called: $1"
[ "$1" != test ]
