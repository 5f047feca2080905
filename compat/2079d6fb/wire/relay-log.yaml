[Written, Settling, Fsynced]
