[Pending, Running, Done]
