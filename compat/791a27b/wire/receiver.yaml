['Yes', Connecting, 'No']
